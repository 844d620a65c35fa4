//! Stores disclosures with an index by patient, user and site, and lists them newest first.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tessera_consensus::{NodeId, SiteId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{Challenge, RetrievalRequest, SignedRequest};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::disclosures::{DISCLOSED_PATIENTS, DISCLOSURE_GROUNDS, DISCLOSURES};
use super::{Action, Audit, Disclosed};
use crate::catalogue::{self, LocalPatient};
use crate::retry::{Backoff, ROUND_PAUSE};
use crate::store::moving::{Packer, moves};
use crate::store::{Entry, NameHash, Store, tables};
use crate::{Caller, Result};

/// Matching disclosures that one call returns.
const RETURNED_MAX: usize = 200_000;
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(3600);

tables! {
    /// Node and its name for the record: a disclosure that a site made at that earlier node.
    pub(crate) INHERITED_DISCLOSURES: Table<(NodeId, NameHash), ((NodeId, NameHash), Disclosed)> {
        number: 546, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
    /// Disclosure: who received a de-identified copy.
    DEIDENTIFIED_DISCLOSURES: Table<DisclosureId, Disclosed> {
        number: Prefix::DeidentifiedDisclosures, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Study, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
    /// Disclosure: the request, unsigned, as its requester returned it after a restore.
    RETURNED_DISCLOSURES: Table<DisclosureId, RetrievalRequest> {
        number: Prefix::ReturnedDisclosures, scope: Federation, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Study, restore: Recovered, correction: Kept, deletion: Never("it is evidence"),
    }
    /// Patient, user or site: its disclosures, newest first.
    DISCLOSURE_INDEX: Table<Term, ()> {
        number: Prefix::DisclosureIndex, scope: Node, key: By(encoded), format: Entries, indexes: [],
        owner: Node, restore: Recovered, correction: Kept, deletion: Never("its records stay"),
    }
}

moves! {
    adopt INHERITED_DISCLOSURES |to| {
        let (key, it) = to.value(&INHERITED_DISCLOSURES)?;
        index_described(to.store, &mut to.batch, INHERITED_DISCLOSURES.name_hash(to.store, &key), it);
        to.put()?;
    }
}

/// The order is part of the disk format.
#[derive(Serialize)]
enum Term {
    All,
    Site(SiteId),
    /// In lower case.
    User(String),
    Patient(Identifier),
}

fn user_of(request: &RetrievalRequest) -> String {
    request.user.user().as_str().to_lowercase()
}

fn index_described(store: &Store, batch: &mut Batch, record: NameHash, it: Disclosed) {
    let newest_first = (Entry::from(!it.requested.0) << NameHash::BITS) | Entry::from(record);
    let terms = [Term::All, Term::Site(it.holder), Term::User(it.user.user().as_str().to_lowercase())];
    for term in it.patient.into_iter().map(Term::Patient).chain(terms) {
        DISCLOSURE_INDEX.index(store).add(batch, &term, newest_first);
    }
}

impl Audit {
    /// Adds a disclosure to a batch, under the patient whom its study has now.
    pub fn put_disclosure(&self, batch: &mut Batch, id: DisclosureId, signed: &SignedRequest) -> Result<()> {
        let (record, patient) = (DISCLOSURES.name_hash(&self.store, &id), self.present_patient(&signed.request)?);
        DISCLOSURES.put(&self.store, batch, &id, signed);
        self.index_disclosure(batch, record, &signed.request, patient);
        Ok(())
    }

    /// The same for a de-identified copy, which has no signed request.
    pub(crate) fn put_deidentified(&self, batch: &mut Batch, id: DisclosureId, mut it: Disclosed) -> Result<()> {
        it.patient =
            catalogue::study(self.catalogue.view(), &it.study)?.map(|it| self.of_study(&it)).unwrap_or_default();
        DEIDENTIFIED_DISCLOSURES.put(&self.store, batch, &id, &it);
        index_described(&self.store, batch, DEIDENTIFIED_DISCLOSURES.name_hash(&self.store, &id), it);
        Ok(())
    }

    /// Gives a site's disclosures to its next node, apart from those that it recorded itself.
    pub(crate) fn pack_disclosures(&self, packer: &mut Packer<'_>) -> Result<()> {
        while self.index_old_disclosures()? {}
        let next = packer.ledger.last_move(packer.site)?.map(|it| it.1.to);
        for entry in DISCLOSURE_INDEX.index(&self.store).entries(vec![Term::Site(packer.site.clone())], 0) {
            let record = entry? as NameHash;
            let inherited = INHERITED_DISCLOSURES.by_name_hash(&self.store, record)?;
            let key = inherited.first().map_or((packer.ledger.node(), record), |it| it.0);
            for it in self.disclosures_at(record)? {
                if it.holder == *packer.site && Some(key.0) != next {
                    packer.give(&INHERITED_DISCLOSURES, &key, &(key, it));
                }
            }
            packer.flush()?;
        }
        Ok(())
    }

    /// Visits a holder's disclosures that were requested in a period, by the requester's clock.
    pub(super) fn for_each_disclosure(
        &self,
        holder: &SiteId,
        period: Range<UnixMillis>,
        mut visit: impl FnMut(Disclosed),
    ) -> Result<()> {
        let first_before = |time: UnixMillis| Entry::from(!time.0.saturating_sub(1)) << NameHash::BITS;
        let terms = vec![Term::Site(holder.clone())];
        for entry in DISCLOSURE_INDEX.index(&self.store).entries(terms, first_before(period.end)) {
            let entry = entry?;
            if entry >= first_before(period.start) {
                break;
            }
            self.disclosures_at(entry as NameHash)?.into_iter().for_each(&mut visit);
        }
        Ok(())
    }

    fn disclosures_at(&self, record: NameHash) -> Result<Vec<Disclosed>> {
        let requests = self.requests_at(record)?;
        if requests.is_empty() {
            let inherited = INHERITED_DISCLOSURES.by_name_hash(&self.store, record)?.into_iter().map(|it| it.1);
            return Ok(inherited.chain(DEIDENTIFIED_DISCLOSURES.by_name_hash(&self.store, record)?).collect());
        }
        requests.into_iter().map(|it| self.describe_disclosure(it)).collect()
    }

    /// Lists a disclosure again that a restore has lost, under the patient ID that its requester saw, if it saw one.
    pub(crate) fn put_returned(&self, id: DisclosureId, request: &RetrievalRequest, seen_id: &str) -> Result<()> {
        if RETURNED_DISCLOSURES.contains(&self.store, &id)? {
            return Ok(());
        }
        // The challenge is lost. Here it only names the request's other records.
        let challenge = Challenge::from_bytes(blake3::hash(id.as_bytes()).into());
        let (request, mut batch) = (RetrievalRequest { challenge, ..request.clone() }, Batch::new());
        let (site, uid) = (&request.study.site, request.study.study_uid.as_str());
        let usual = self.config.sites.iter().find(|it| it.id == *site).map_or("", |it| it.issuer.as_str());
        let patient = match catalogue::study(self.catalogue.view(), uid)? {
            Some(study) if seen_id.is_empty() || seen_id == study.description.patient_id => self.of_study(&study),
            Some(moved) => self.of_filed(site, uid, &LocalPatient::of(&moved.patient.issuer, seen_id))?,
            None => self.of_filed(site, uid, &LocalPatient::of(usual, seen_id))?,
        };
        RETURNED_DISCLOSURES.put(&self.store, &mut batch, &id, &request);
        self.index_disclosure(&mut batch, RETURNED_DISCLOSURES.name_hash(&self.store, &id), &request, patient);
        self.store.submit(batch)?;
        self.submit_sent(&request, Action::Disclosed, super::disclosures::RETURNED)
    }

    fn requests_at(&self, record: NameHash) -> Result<Vec<RetrievalRequest>> {
        let signed = DISCLOSURES.by_name_hash(&self.store, record)?;
        match signed.is_empty() {
            true => RETURNED_DISCLOSURES.by_name_hash(&self.store, record),
            false => Ok(signed.into_iter().map(|it| it.request).collect()),
        }
    }

    fn index_disclosure(
        &self,
        batch: &mut Batch,
        record: NameHash,
        request: &RetrievalRequest,
        patient: Vec<Identifier>,
    ) {
        DISCLOSED_PATIENTS.put(&self.store, batch, &request.challenge, &patient);
        let newest_first = (Entry::from(!request.created.0) << NameHash::BITS) | Entry::from(record);
        let terms = [Term::All, Term::Site(request.study.site.clone()), Term::User(user_of(request))];
        for term in patient.into_iter().map(Term::Patient).chain(terms) {
            DISCLOSURE_INDEX.index(&self.store).add(batch, &term, newest_first);
        }
    }

    /// Indexes some disclosures of earlier releases, and returns whether more remain.
    fn index_old_disclosures(&self) -> Result<bool> {
        DISCLOSURE_INDEX.index(&self.store).build_page(&DISCLOSURES, "", |batch, record, signed: SignedRequest| {
            self.index_disclosure(batch, record, &signed.request, self.disclosed_patient(&signed.request)?);
            Ok(())
        })
    }

    /// The same for both disclosures and audit records. A failure of one does not hold up the other.
    pub(crate) fn index_page(&self) -> Result<bool> {
        match (self.index_old_disclosures(), self.log.build_page()) {
            (Ok(true), _) | (_, Ok(true)) => Ok(true),
            (disclosures, records) => disclosures.and(records),
        }
    }

    /// Indexes what earlier releases stored, and ends when that is done.
    pub(crate) async fn run_indexing(self: Arc<Self>) -> Result<()> {
        let mut backoff = Backoff::new(ROUND_PAUSE, RETRY_PAUSE_MAX);
        loop {
            let this = self.clone();
            match self.runtime.offload(move || this.index_page()).await {
                Ok(true) => backoff.reset(),
                Ok(false) => return Ok(()),
                Err(error) => {
                    tracing::warn!(%error, "failed to index the audit trail; will retry");
                    self.runtime.sleep(backoff.next_pause()).await;
                }
            }
        }
    }

    /// The disclosures of the caller's sites, newest first, and whether more match than are listed.
    pub async fn disclosures(
        self: &Arc<Self>,
        caller: &Caller,
        patient: Option<String>,
    ) -> Result<(Vec<Disclosed>, bool)> {
        self.newest_disclosures(caller, patient, None, RETURNED_MAX).await
    }

    /// The same for at most `limit`, optionally to one user. After an upgrade, it first completes the index.
    pub async fn newest_disclosures(
        self: &Arc<Self>,
        caller: &Caller,
        patient: Option<String>,
        user: Option<String>,
        limit: usize,
    ) -> Result<(Vec<Disclosed>, bool)> {
        let (this, caller, user) = (self.clone(), caller.clone(), user.map(|it| it.trim().to_lowercase()));
        self.runtime.offload(move || this.read_disclosures(&caller, patient, user, limit.min(RETURNED_MAX))).await
    }

    fn read_disclosures(
        &self,
        caller: &Caller,
        patient: Option<String>,
        user: Option<String>,
        limit: usize,
    ) -> Result<(Vec<Disclosed>, bool)> {
        let terms = match (&patient, &user) {
            (Some(text), _) => self.input.aliases(&self.input.parse(text)?)?.into_iter().map(Term::Patient).collect(),
            (None, Some(user)) => vec![Term::User(user.clone())],
            (None, None) if caller.is_confined => vec![Term::Site(caller.site.clone())],
            (None, None) => vec![Term::All],
        };
        while self.index_old_disclosures()? {}
        let mut found = Vec::new();
        for entry in DISCLOSURE_INDEX.index(&self.store).entries(terms, 0) {
            for disclosed in self.disclosures_at(entry? as NameHash)? {
                if !caller.may_see(disclosed.holder.as_str())
                    || user.as_ref().is_some_and(|it| *it != disclosed.user.user().as_str().to_lowercase())
                {
                    continue;
                }
                if found.len() == limit {
                    return Ok((found, true));
                }
                found.push(disclosed);
            }
        }
        Ok((found, false))
    }

    /// The indexed disclosures of one study under these identifiers.
    pub(super) fn disclosures_of(&self, study: &str, patient: &[Identifier]) -> Result<Vec<Disclosed>> {
        let terms = patient.iter().cloned().map(Term::Patient).collect();
        let mut found = Vec::new();
        for entry in DISCLOSURE_INDEX.index(&self.store).entries(terms, 0) {
            found.extend(
                self.disclosures_at(entry? as NameHash)?.into_iter().filter(|disclosed| disclosed.study == study),
            );
        }
        Ok(found)
    }

    fn describe_disclosure(&self, request: RetrievalRequest) -> Result<Disclosed> {
        Ok(Disclosed {
            patient: self.disclosed_patient(&request)?,
            grounds: DISCLOSURE_GROUNDS.get(&self.store, &request.challenge)?,
            requested: request.created,
            study: request.study.study_uid.to_string(),
            holder: request.study.site,
            requester: request.requester_site,
            user: request.user,
            purpose: request.purpose,
        })
    }
}
