//! What becomes of the consents and codes that this node recorded while it took two patients for one.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_federation::{history, policy_site, policy_time};
use tessera_policy::{ConsentId, Grantee, Identifier};
use tessera_storage::engine::Batch;

use super::codes::CODES;
use super::desk::REPEATED_DENIALS;
use super::recorder::revocation_draft;
use super::records::PendingState;
use super::terms::is_denial;
use super::{Codes, Consents};
use crate::features::audit::{Action, Concerning};
use crate::{Caller, Result, message};

/// How the audit details of an undo end.
const UNDONE: &str = ": a merge was undone";

/// The consents that existed at some moment. It depends on no clock.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Watermark {
    certified: u64,
    pending: BTreeSet<ConsentId>,
}

/// The time of a merge, and who has ended it.
pub(crate) struct Period<'a> {
    pub since: &'a Watermark,
    pub until: Option<&'a Watermark>,
    pub caller: &'a Caller,
}

/// A grant that an undo has revoked, or a denial that it has recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsentChange {
    pub consent: ConsentId,
    pub patient: Identifier,
}

/// A consent that is pending or in the ledger.
struct Known {
    under: Identifier,
    details: ConsentDetails,
    index: Option<u64>,
    is_revoked: bool,
}

impl Watermark {
    fn has(&self, consent: &Known) -> bool {
        self.pending.contains(&consent.details.consent) || consent.index.is_some_and(|index| index < self.certified)
    }
}

impl Period<'_> {
    fn had_by_end(&self, consent: &Known) -> bool {
        self.until.is_none_or(|until| until.has(consent))
    }

    /// Whether something that happened at this size of the ledger may have happened after the merge.
    fn had_begun(&self, size: Option<u64>) -> bool {
        size.is_some_and(|size| size >= self.since.certified)
    }
}

impl Codes {
    pub(crate) fn fingerprints(&self, identifiers: &[Identifier]) -> Result<BTreeSet<[u8; 32]>> {
        let codes = identifiers.iter().map(|it| self.issued_to(it)).collect::<Result<Vec<_>>>()?;
        Ok(codes.iter().flatten().map(|code| code.fingerprint()).collect())
    }
}

impl Consents {
    pub(crate) fn watermark(&self, identifiers: &[Identifier]) -> Result<Watermark> {
        // In this order, because a consent stops being pending once it is certified.
        let pending = self.records.all_pending()?.into_iter().filter(|it| identifiers.contains(&it.identifier));
        let pending = pending.map(|it| it.details.consent).collect();
        Ok(Watermark { pending, certified: self.ledger.replica().certified_size().0 })
    }

    /// The unexpired consents that cached keys show. Those include every key that this node has written with.
    fn known(&self, identifiers: &[Identifier]) -> Result<Vec<Known>> {
        let (pending, mut known) = (self.records.all_pending()?, Vec::new());
        for under in identifiers {
            let keys = self.keys.years().filter_map(|year| self.keys.cached(under, year).transpose());
            for found in history::look_up(self.ledger.replica(), &keys.collect::<Result<Vec<_>>>()?)?.consents {
                let (index, is_revoked) = (Some(found.place.index.0), found.revoked.is_some());
                known.push(Known { under: under.clone(), details: found.details, index, is_revoked });
            }
        }
        for it in pending.into_iter().filter(|it| !matches!(it.state, PendingState::Rejected(_))) {
            if identifiers.contains(&it.identifier) && known.iter().all(|old| old.details.consent != it.details.consent)
            {
                known.push(Known { under: it.identifier, details: it.details, index: None, is_revoked: it.is_revoked });
            }
        }
        known.retain(|it| !it.details.terms.is_expired(policy_time(self.clock.lower_bound())));
        Ok(known)
    }

    /// Revokes the period's grants that open this node's studies. A grant to the recording site itself rests on
    /// another holder's code, and so on that holder's knowledge of the patient.
    pub(crate) async fn end_grants(
        &self,
        period: &Period<'_>,
        identifiers: &[Identifier],
        ended: &mut Vec<ConsentChange>,
    ) -> Result<()> {
        let mut result = Ok(());
        for grant in self.known(identifiers)? {
            let ConsentDetails { consent, author, terms, .. } = &grant.details;
            let opens = self.config.is_own(author) && *terms.grantee() != Grantee::Site(policy_site(author));
            let stands = !is_denial(terms) && !grant.is_revoked && ended.iter().all(|it| it.consent != *consent);
            if !opens || !stands || period.since.has(&grant) || !period.had_by_end(&grant) {
                continue;
            }
            let patient = grant.under.reveal_command_form();
            let act = self.act(period.caller, Action::ConsentRevoked, Some(&patient), UNDONE.into());
            // With a full outbox, the others must still become void here.
            if !self.revoke_pending(&act, consent).await?
                && let Err(error) = self.revoke_here(Some(&act), consent, vec![revocation_draft(*consent)]).await
            {
                result = Err(error);
                continue;
            }
            ended.push(ConsentChange { consent: *consent, patient: grant.under });
        }
        result
    }

    /// Deletes the codes that are not among `kept`, so that they confirm nothing any more. Returns their number.
    pub(crate) async fn end_codes(
        &self,
        period: &Period<'_>,
        identifiers: &[Identifier],
        kept: &BTreeSet<[u8; 32]>,
    ) -> Result<u32> {
        let (_changing, mut count) = (self.codes.last_redemption.lock().await, 0);
        for identifier in identifiers {
            let codes = self.codes.issued_to(identifier)?.into_iter();
            let (codes, ended): (Vec<_>, Vec<_>) = codes.partition(|code| kept.contains(&code.fingerprint()));
            if ended.is_empty() {
                continue;
            }
            let (mut batch, about) = (Batch::new(), Concerning::Patient(identifier.reveal_command_form()));
            for code in ended {
                let what = code.spent().map_or("a consent code".into(), |grant| message!("the code of {grant}"));
                let detail = message!("{what}: a merge was undone");
                self.audit.stage(&mut batch, period.caller, Action::ConsentRevoked, &about, &detail)?;
                count += 1;
            }
            CODES.put(&self.store, &mut batch, identifier, &codes);
            self.enforce(self.store.submit(batch)?).await?;
        }
        Ok(count)
    }

    /// Whether a denial may be the wish of a patient with the identifiers `own`, and does not protect them.
    fn is_lost_to(
        &self,
        period: &Period<'_>,
        denial: &Known,
        own: &BTreeSet<Identifier>,
        has_owner: bool,
    ) -> Result<bool> {
        let (consent, is_ours) = (&denial.details.consent, self.config.is_own(&denial.details.author));
        let lifted = self.records.revoked_here_at(consent)?.filter(|_| is_ours);
        if denial.is_revoked || lifted.is_some() {
            // The other patient may have lifted it.
            return Ok(own.contains(&denial.under) && period.since.has(denial) && period.had_begun(lifted));
        }
        let is_repeated = period.had_begun(REPEATED_DENIALS.get(&self.store, consent)?);
        let is_declared_meanwhile = is_ours && (is_repeated || !period.since.has(denial));
        Ok(!own.contains(&denial.under) && (is_declared_meanwhile || !has_owner))
    }

    /// Records for each of two patients the denials that may be theirs. Each can then lift their own.
    pub(crate) async fn share_denials(
        &self,
        period: &Period<'_>,
        identifiers: &[Identifier],
        patients: &[BTreeSet<Identifier>; 2],
        added: &mut Vec<ConsentChange>,
    ) -> Result<()> {
        let known = self.known(identifiers)?;
        for denial in known.iter().filter(|it| is_denial(&it.details.terms) && period.had_by_end(it)) {
            let ConsentDetails { author, terms, .. } = &denial.details;
            let site = if self.config.is_own(author) { author } else { &period.caller.site };
            let has_owner = patients.iter().any(|own| own.contains(&denial.under));
            for own in patients {
                if !self.is_lost_to(period, denial, own, has_owner)? {
                    continue;
                }
                // Other holders look only under documents.
                let is_document = |it: &Identifier| it.kind().is_person_wide() && it.defect().is_none();
                let has_document = own.iter().any(is_document);
                for under in own.iter().filter(|it| is_document(it) || !(has_document || it.kind().is_person_wide())) {
                    if self.earlier_opt_out(site, under, terms).await?.is_none() {
                        let attest = |_: &_, _: &_| EvidenceProof::Attestation;
                        let patient = under.reveal_command_form();
                        let act = self.act(period.caller, Action::OptedOut, Some(&patient), UNDONE.into());
                        let consent =
                            self.recorder.record(Some(&act), site, under.clone(), terms.clone(), attest).await?;
                        self.changes.local_change();
                        added.push(ConsentChange { consent, patient: under.clone() });
                    }
                }
            }
        }
        Ok(())
    }
}
