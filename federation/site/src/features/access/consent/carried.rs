//! Carries denials and withdrawn grants over from a former federation, and writes the denials to the new ledger.
//!
//! A carried denial is an ordinary pending one: it binds at once, is journalled, and the desk can lift it. Its ID
//! follows from the original's, so carrying it a second time changes nothing.

use std::collections::BTreeSet;

use tessera_consensus::replica::Replica;
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_federation::history::{self, FoundConsent, Place};
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof, Tag, TagAlgorithm};
use tessera_federation::{machine, policy_site, policy_time};
use tessera_policy::{ConsentId, Grantee, Identifier};
use tessera_storage::engine::Batch;

use super::codes::CODES;
use super::records::{CONSENTS, PendingConsent, PendingState};
use super::terms::{is_denial, overlap};
use super::{ConsentRecords, Recorder};
use crate::features::former::{CARRIED_DENIALS, Counts, FORMER_PATIENTS, FormerPatient};
use crate::patient_keys::{KeyError, Need};
use crate::retry::{Round, retry_on_error};
use crate::store::Store;
use crate::store::journal::wire::Kind;
use crate::{Result, SiteConfig, SiteError};

/// Carried denials in the outbox at a time, so that today's revocations do not wait behind them.
const QUEUED_MAX: usize = 128;

/// Deletes the consent codes that lapse by this time. A code names a site ID of the federation in which it was issued.
pub(crate) fn void_codes(store: &Store, lapsing_by: UnixMillis) -> Result<()> {
    CODES.rewrite(store, |codes| codes.extract_if(.., |it| it.use_until() <= lapsing_by).count() > 0)
}

/// A grant that was withdrawn in a former federation, as if that had happened before this ledger's first entry.
pub(crate) fn withdrawn_before(details: ConsentDetails) -> FoundConsent {
    let (index, tag) = (LedgerIndex(0), Tag::from_parts(TagAlgorithm::KeyedBlake3, [0; 32]));
    FoundConsent { place: Place { index, tag, certified: true }, details, revoked: Some(index) }
}

/// Carries the consents of one former federation.
pub(crate) struct Carrier<'a> {
    pub config: &'a SiteConfig,
    pub recorder: &'a Recorder,
    /// This node's records in that federation.
    pub former: ConsentRecords,
    pub replica: Option<&'a Replica>,
    /// The consents that were read, in force or not.
    pub read: BTreeSet<ConsentId>,
    pub counts: Counts,
}

impl<'a> Carrier<'a> {
    /// The identifiers under which this node has ever recorded a consent.
    pub fn identifiers(store: &'a Store) -> impl Iterator<Item = Result<Identifier>> + 'a {
        CONSENTS.scan(store)
    }

    /// Carries what needs no key: the pending consents, and the journal's denials.
    pub fn carry_local(&mut self) -> Result<()> {
        for PendingConsent { identifier, details, is_revoked, .. } in self.former.all_pending()? {
            if is_denial(&details.terms) {
                self.carry_denial(&identifier, &details, is_revoked)?;
            } else if is_revoked {
                self.carry_withdrawal(&identifier, &details)?;
            }
        }
        for entry in self.recorder.store.journal_entries_of(Kind::Denial)? {
            let (identifier, details): (Identifier, ConsentDetails) = entry.read()?;
            let is_present = machine::consent(self.recorder.ledger.state(), &details.consent)?.is_some();
            let is_known = is_present || self.recorder.records.pending(&details.consent)?.is_some();
            // A denial that neither federation knows is carried too: a crash loses the last entries of a replica.
            match self.replica.map(|it| machine::consent(it.view(), &details.consent)).transpose()? {
                Some(None) if is_known && !self.former.is_revoked_here(&details.consent)? => {}
                None if is_present => {}
                record => {
                    self.carry_denial(&identifier, &details, record.flatten().is_some_and(|it| it.revoked.is_some()))?;
                }
            }
        }
        Ok(())
    }

    /// Carries what the former ledger has under one identifier.
    pub fn carry_found(&mut self, under: &Identifier, all: &[FoundConsent]) -> Result<()> {
        for found in all {
            let details = &found.details;
            if is_denial(&details.terms) {
                let is_certified = |index| self.replica.is_some_and(|it| it.certified_size().contains(index));
                let is_lifted = found.revoked.is_some_and(is_certified);
                self.carry_denial(under, details, is_lifted)?;
            } else if self.read.insert(details.consent) && self.is_withdrawn(found, all)? {
                self.carry_withdrawal(under, details)?;
            }
        }
        Ok(())
    }

    /// Whether a grant was revoked and not given again. The grantee's own word does not give it again.
    fn is_withdrawn(&self, grant: &FoundConsent, all: &[FoundConsent]) -> Result<bool> {
        let Some(since) = self.former.revoked_at(grant, all)? else { return Ok(false) };
        for later in all.iter().filter(|it| it.place.certified && it.place.index.0 >= since) {
            let ConsentDetails { terms, author, .. } = &later.details;
            let is_attested = *terms.grantee() != Grantee::Site(policy_site(author));
            let renews = !is_denial(terms) && overlap(terms, &grant.details.terms);
            if renews && is_attested && self.former.revoked_at(later, all)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn carry_withdrawal(&mut self, under: &Identifier, grant: &ConsentDetails) -> Result<()> {
        let store = &self.recorder.store;
        let mut patient = FormerPatient::of(store, under)?;
        if !patient.withdrawn.contains(grant) {
            patient.withdrawn.push(grant.clone());
            FORMER_PATIENTS.write(store, under, &patient)?;
        }
        self.counts.withdrawals += 1;
        Ok(())
    }

    fn carry_denial(&mut self, under: &Identifier, denial: &ConsentDetails, is_lifted: bool) -> Result<()> {
        let (recorder, is_own) = (self.recorder, self.config.is_own(&denial.author));
        if !self.read.insert(denial.consent) || denial.terms.is_expired(policy_time(recorder.clock.lower_bound())) {
            return Ok(());
        }
        let details = if is_own { denial.clone() } else { self.adopted(denial) };
        if is_lifted || recorder.records.was_ever_lifted(&details.consent)? {
            return recorder.keep_lifted(details.consent);
        }
        self.counts.own_denials += u64::from(is_own);
        self.counts.foreign_denials += u64::from(!is_own);
        if self.is_recorded(under, &details)? {
            return Ok(());
        }
        let (identifier, mut batch) = (under.clone(), Batch::new());
        CARRIED_DENIALS.put(&recorder.store, &mut batch, &details.consent, under);
        let pending = PendingConsent { identifier, details, state: PendingState::Conflicted, is_revoked: false };
        recorder.defer(batch, pending).map(drop)
    }

    /// Another hospital's denial in this node's name. Its author may bring the original along, so it needs its own ID.
    fn adopted(&self, denial: &ConsentDetails) -> ConsentDetails {
        let name = |half: u8| [b"carried-denial".as_slice(), &[half], denial.consent.as_bytes()].concat();
        let [high, low] = [0, 1].map(|half| u128::from(self.recorder.store.vault().name_hash(&name(half))));
        let consent = ConsentId::from_bytes(((high << 64) | low).to_be_bytes());
        let (author, proof) = (self.config.default_site().id.clone(), EvidenceProof::Attestation);
        ConsentDetails { consent, author, evidence: proof.class(), proof, ..denial.clone() }
    }

    /// Whether the present federation has it. After a join under an earlier release, the desk may have entered it again,
    /// and the patient may have lifted that one since.
    fn is_recorded(&self, under: &Identifier, denial: &ConsentDetails) -> Result<bool> {
        let Recorder { records, ledger, keys, .. } = self.recorder;
        let is_same = |it: &ConsentDetails| {
            self.config.is_own(&it.author) && it.terms == denial.terms && it.recorded_at >= denial.recorded_at
        };
        let found = history::consents(ledger.replica(), &keys.all_cached(under)?)?.consents;
        Ok(records.pending(&denial.consent)?.is_some() || found.iter().any(|it| is_same(&it.details)))
    }
}

impl Recorder {
    /// Keeps the journal from replaying a lifted denial, and lifts it in a federation that the node returns to.
    fn keep_lifted(&self, denial: ConsentId) -> Result<()> {
        if !CONSENTS.contains(&self.store, &denial)? || self.records.is_revoked_here(&denial)? {
            return Ok(());
        }
        self.resubmit_revocation(denial)?;
        self.store.write_each([denial], |batch, denial| self.records.put_revoked(batch, &denial, None))
    }

    /// Queues the next carried denials. The backfill pool pays for their keys, and half of the urgent quota stays free.
    pub(super) async fn write_carried(&self, carried: Vec<PendingConsent>) -> Result<Round> {
        let (queued, due): (Vec<_>, Vec<_>) = carried.into_iter().partition(|it| it.state == PendingState::Queued);
        if due.is_empty() || self.ledger.is_observer() {
            return Ok(Round::Done);
        }
        let mut room = if self.ledger.has_spare_urgent_quota()? { QUEUED_MAX.saturating_sub(queued.len()) } else { 0 };
        let (mut is_paused, year) = (false, self.keys.this_year());
        for denial in due {
            if room == 0 {
                break;
            }
            if is_paused && self.keys.cached(&denial.identifier, year)?.is_none() {
                continue;
            }
            match self.queue_carried(&denial).await {
                Ok(()) => room -= 1,
                Err(SiteError::Keys(KeyError::CoreUnreachable { .. })) => break,
                Err(SiteError::Keys(_)) => is_paused = true,
                failed => _ = retry_on_error(failed, "a consent")?,
            }
        }
        Ok(Round::Retry)
    }

    async fn queue_carried(&self, PendingConsent { identifier, details, .. }: &PendingConsent) -> Result<()> {
        // The node wrote it before it was restored.
        if let Some(known) = machine::consent(self.ledger.state(), &details.consent)?
            && self.ledger.may_change(&known.node)?
        {
            let is_certified = self.ledger.is_certified(known.index);
            return if is_certified { self.on_consent_outcome(details.consent, Ok(())) } else { Ok(()) };
        }
        self.ledger.require_own_site(&details.author)?;
        self.requeue(&details.consent, &self.keys.for_writing_with(identifier, Need::Denial).await?)
    }
}
