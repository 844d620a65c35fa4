//! Extends an opt-out to the identity documents that its site learns later. Other holders look only under those that
//! they know themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::LedgerIndex;
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_federation::{history, machine};
use tessera_policy::{ConsentId, Identifier, PurposeScope, StudyScope};

use super::Consents;
use super::records::CONSENTS;
use super::terms::is_denial;
use crate::catalogue::feed::{Change, Follower};
use crate::features::audit::Action;
use crate::retry::{Round, retry_on_error};
use crate::store::journal::wire::Kind;
use crate::store::{NameHash, SweepMark, tables};
use crate::{Caller, Result, lock};

/// How long a scan of the opt-outs waits after a change or a failure, so that the rows of one load share it.
const SCAN_DELAY: Duration = Duration::from_secs(600);

tables! {
    /// Hash of a consent's ID: that its patient has a denial, or that it could not be read. Each start reads these.
    pub(crate) POSSIBLE_DENIALS: Table<NameHash, NameHash> {
        number: 969, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("the journal may lack the denial"),
    }
}

/// By the identifier that they were recorded under. Lifted ones are included.
type OptOuts = BTreeMap<Identifier, Vec<ConsentDetails>>;

impl Consents {
    pub(crate) async fn run_extension(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        let (mut earlier, mut watched) = (None, BTreeSet::new());
        loop {
            retry_on_error(self.scan_and_watch(&mut earlier, &mut watched).await, "opt-outs")?;
            self.input.identities.catalogue.feed.leave(Follower::OptOuts);
            self.runtime.sleep(SCAN_DELAY).await;
        }
    }

    /// Returns when another scan is needed. `watched` has the identifiers of the patients who have opted out.
    async fn scan_and_watch(
        self: &Arc<Self>,
        earlier: &mut Option<OptOuts>,
        watched: &mut BTreeSet<Identifier>,
    ) -> Result<()> {
        if earlier.is_none() {
            let this = self.clone();
            *earlier = Some(self.runtime.offload(move || this.opt_outs_in_ledger()).await?);
        }
        // The feed keeps the changes from here on.
        self.has_changed(watched).await?;
        if self.extend_opt_outs(earlier.clone().unwrap_or_default()).await? == Round::Retry {
            return Ok(());
        }
        loop {
            let grew = self.input.identities.catalogue.feed.on_growth();
            if self.has_changed(watched).await? {
                return Ok(());
            }
            grew.await;
        }
    }

    async fn has_changed(&self, watched: &mut BTreeSet<Identifier>) -> Result<bool> {
        let (new, mut is_changed) = (std::mem::take(&mut lock(&self.records.denied).unwatched), false);
        for under in new {
            watched.extend(self.input.aliases(&under)?);
        }
        let note = |change: Change| {
            is_changed |= matches!(change, Change::Patient(it) if watched.contains(&it));
            std::future::ready(Ok(()))
        };
        self.input.identities.catalogue.feed.catch_up(Follower::OptOuts, &*self.runtime, note).await?;
        Ok(is_changed)
    }

    /// The journal lacks what earlier releases recorded. Blocks.
    pub(crate) fn opt_outs_in_ledger(&self) -> Result<OptOuts> {
        let recorded_under = match self.list_possible_denials() {
            Ok(()) => self.possibly_denied()?,
            Err(error) if error.is_disk_full() => CONSENTS.all(&self.store)?,
            Err(error) => return Err(error),
        };
        let mut all = OptOuts::new();
        for under in recorded_under {
            for details in self.cached_consents(&under)? {
                self.add_own_opt_out(&mut all, under.clone(), details);
            }
        }
        Ok(all)
    }

    /// The consents under an identifier that the stored keys open.
    fn cached_consents(&self, under: &Identifier) -> Result<Vec<ConsentDetails>> {
        let found = history::look_up(self.ledger.replica(), &self.keys.all_cached(under)?)?;
        Ok(found.consents.into_iter().map(|consent| consent.details).collect())
    }

    /// Reads all consents once. The journal has the denials that are recorded afterwards.
    fn list_possible_denials(&self) -> Result<()> {
        let mark = SweepMark::new(&self.store, "denials", &());
        if mark.get::<()>(&self.store)?.is_some() {
            return Ok(());
        }
        for found in CONSENTS.scan_with_hashes(&self.store) {
            let (hash, under) = found?;
            let consents = self.cached_consents(&under)?;
            let is_read = consents.iter().any(|details| CONSENTS.name_hash(&self.store, &details.consent) == hash);
            // A restore may have lost the record of a denial that the ledger has beside this consent.
            if !is_read || consents.iter().any(|details| is_denial(&details.terms)) {
                POSSIBLE_DENIALS.write(&self.store, &hash, &hash)?;
            }
        }
        mark.write(&self.store, &())
    }

    fn possibly_denied(&self) -> Result<Vec<Identifier>> {
        let mut identifiers = Vec::new();
        for hash in POSSIBLE_DENIALS.scan(&self.store) {
            identifiers.extend(CONSENTS.by_name_hash(&self.store, hash?)?);
        }
        Ok(identifiers)
    }

    fn add_own_opt_out(&self, all: &mut OptOuts, under: Identifier, details: ConsentDetails) {
        let ConsentDetails { author, terms, .. } = &details;
        let is_whole = matches!((terms.studies(), terms.purposes()), (StudyScope::All, PurposeScope::Any));
        let is_own = self.config.is_own(author) && self.store.moved_to(author.as_str()).is_none();
        if is_denial(terms) && is_whole && is_own {
            let known = all.entry(under).or_default();
            if known.iter().all(|it| it.consent != details.consent) {
                known.push(details);
            }
        }
    }

    pub(crate) async fn extend_opt_outs(self: &Arc<Self>, earlier: OptOuts) -> Result<Round> {
        // A restored node may not know yet which ones were lifted.
        if self.store.may_lack_restrictions() {
            return Ok(Round::Retry);
        }
        // An opt-out is extended only once the ledger has it.
        let (this, mut is_done) =
            (self.clone(), !self.records.all_pending()?.iter().any(|it| is_denial(&it.details.terms)));
        for (document, opt_out) in self.runtime.offload(move || this.uncovered_documents(earlier)).await? {
            is_done &= retry_on_error(self.extend_to(document, opt_out).await, "an opt-out")? == Round::Done;
        }
        Ok(if is_done { Round::Done } else { Round::Retry })
    }

    fn in_force_since(&self, denial: &ConsentId) -> Result<Option<LedgerIndex>> {
        let is_lifted = self.records.is_revoked_here(denial)?;
        let record = machine::consent(self.ledger.state(), denial)?;
        Ok(record.filter(|it| it.revoked.is_none() && !is_lifted).map(|it| it.index))
    }

    /// Blocks.
    fn uncovered_documents(&self, mut all: OptOuts) -> Result<Vec<(Identifier, ConsentDetails)>> {
        for entry in self.store.journal_entries_of(Kind::Denial)? {
            let (under, details): (Identifier, ConsentDetails) = entry.read()?;
            self.add_own_opt_out(&mut all, under, details);
        }
        lock(&self.records.denied).unwatched.extend(all.keys().cloned());
        let mut uncovered = Vec::new();
        for (under, opt_out) in all.iter().flat_map(|(under, each)| each.iter().map(move |it| (under, it))) {
            let Some(since) = self.in_force_since(&opt_out.consent)? else { continue };
            // Another hospital's patient ID can resemble that of a different patient here.
            if !under.kind().is_person_wide() && self.input.meanings(under)?.len() > 1 {
                continue;
            }
            for document in self.input.person_wide(under)?.into_iter().filter(|it| it.defect().is_none()) {
                let (recorded, mut is_covered) = (all.get(&document).into_iter().flatten(), false);
                for same in recorded.filter(|it| it.author == opt_out.author && it.terms == opt_out.terms) {
                    // The patient lifts them one at a time, so one that was lifted since must not return.
                    let lifted = machine::consent(self.ledger.state(), &same.consent)?.and_then(|it| it.revoked);
                    is_covered |= lifted.is_none_or(|index| index > since);
                }
                uncovered.extend((!is_covered).then(|| (document, opt_out.clone())));
            }
        }
        Ok(uncovered)
    }

    async fn extend_to(&self, document: Identifier, opt_out: ConsentDetails) -> Result<()> {
        let ConsentDetails { consent, author, terms, .. } = opt_out;
        let _granting = self.granting.lock().await;
        let is_recorded = self.earlier_opt_out(&author, &document, &terms).await?.is_some();
        if is_recorded || self.in_force_since(&consent)?.is_none() {
            return Ok(());
        }
        let (node, patient) = (Caller::anonymous(author.clone()), document.reveal_command_form());
        let act = self.act(&node, Action::OptedOut, Some(&patient), ": extended to a further identity document".into());
        self.recorder.record(Some(&act), &author, document, terms, |_, _| EvidenceProof::Attestation).await?;
        self.changes.local_change();
        Ok(())
    }
}
