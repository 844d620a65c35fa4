//! A case's evidence copies. The node keeps each once, and a site gets only those that were disclosed to it.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;

use super::CaseReports;
use crate::catalogue::copies::{CopyId, CopyRecord};
use crate::catalogue::{ObjectRecord, evidence};
use crate::features::audit::Action;
use crate::features::consultation::Case;
use crate::features::consultation::log::writer::Change;
use crate::store::moving::{EvidenceOf, moves};
use crate::store::tables;
use crate::{Caller, Result, message};

/// The sites that had each copy when they reported. Release 0.2 recorded none.
type Readers = BTreeMap<CopyId, BTreeSet<SiteId>>;

tables! {
    /// Case: the sites whose reports rested on each evidence copy.
    EVIDENCE_READERS: Table<ConsultationId, Readers> {
        number: Prefix::EvidenceReaders, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|id: &ConsultationId| [id]),
    }
}

moves! {
    find [EVIDENCE_READERS] |packer, case: &Case| {
        packer.take(&EVIDENCE_READERS, &case.id())?;
        let readers = EVIDENCE_READERS.get(packer.store, &case.id())?.unwrap_or_default();
        for (study, copy) in case.evidence() {
            if readers.get(&copy).is_none_or(|sites| sites.contains(packer.site)) {
                packer.owner(&EvidenceOf(study))?;
            }
        }
    }
    adopt EVIDENCE_READERS |to| {
        to.merge(&EVIDENCE_READERS, |all, present| {
            present.into_iter().for_each(|(copy, sites)| all.entry(copy).or_default().extend(sites));
        })?;
    }
}

impl CaseReports {
    fn evidence_readers(&self, case: &Case) -> Result<Readers> {
        Ok(EVIDENCE_READERS.get(&self.store, &case.id())?.unwrap_or_default())
    }

    /// Keeps the copies, each with its study's UID, that the node has when a site reports. Hold the studies' locks.
    pub(super) fn keep_evidence(
        &self,
        site: &SiteId,
        case: &Case,
        change: &mut Change,
        copies: Vec<(String, CopyRecord)>,
    ) -> Result<()> {
        let (mut readers, origins) = (self.evidence_readers(case)?, &self.retrieval.copies.origins);
        for (uid, copy) in copies {
            let mut fetchers = copy.authorisations.iter().map(|it| origins.fetchers.fetcher_of(&copy.id, it));
            let was_disclosed =
                self.config.site_ids().len() == 1 || fetchers.any(|it| it.is_ok_and(|it| it.site == *site));
            if was_disclosed && let Some(id) = self.keep_until_pinned(site, case, &mut change.batch, &copy)? {
                change.record.evidence.insert((uid, id.clone()));
                readers.entry(id).or_default().insert(site.clone());
                continue;
            }
            if change.record.evidence.insert((uid, copy.id.clone())) {
                evidence::keep(self.catalogue.view(), &copy, &mut change.batch)?;
                readers.entry(copy.id.clone()).or_default();
            }
            if was_disclosed {
                readers.entry(copy.id.clone()).or_default().insert(site.clone());
            }
        }
        if !readers.is_empty() {
            EVIDENCE_READERS.put(&self.store, &mut change.batch, &case.id(), &readers);
        }
        Ok(())
    }

    /// The objects of each copy that a site may export or, without a site, of all.
    pub(super) fn evidence_objects(&self, case: &Case, site: Option<&SiteId>) -> Result<Vec<Vec<ObjectRecord>>> {
        let (state, readers) = (&case.state, self.evidence_readers(case)?);
        let reporters = state.reports.iter().flat_map(|it| it.signer.iter().chain([&it.author]));
        let reporters = BTreeSet::from_iter(reporters.map(|it| &it.site).filter(|it| self.config.is_own(it)));
        let mut objects = Vec::new();
        for (uid, copy) in case.evidence() {
            let is_main = uid == state.study().uid.as_str();
            let may_export = |site: &SiteId| match readers.get(&copy) {
                _ if is_main && site == state.owner() => true,
                Some(sites) => sites.contains(site),
                None => reporters.contains(site) && (is_main || reporters.len() == 1),
            };
            if site.is_none_or(may_export) {
                objects.push(evidence::objects(self.catalogue.view(), &uid, &copy)?);
            }
        }
        if site.is_none_or(|it| it == state.owner()) {
            let pins = self.book.pins_of(&case.id())?.into_iter().map(|it| (it.promise.content, it.promise.reading));
            for reading in BTreeMap::from_iter(pins).values() {
                objects.push(evidence::objects(self.catalogue.view(), &reading.study, &reading.pin())?);
            }
        }
        Ok(objects)
    }

    /// The objects that this site's reports on a case rested on, for each version of a study that was read. The node's
    /// operator gets those of all its sites.
    pub async fn evidence_copies(&self, caller: &Caller, id: &str) -> Result<Vec<Vec<ObjectRecord>>> {
        let case = self.cases.find(caller, id)?;
        let detail = message!("evidence copies of consultation {}", case.id());
        self.audit.log_access(caller, Action::Export, case.subject(), detail).await?;
        self.evidence_objects(&case, caller.is_confined.then_some(&caller.site))
    }
}
