//! The holder's side of a retrieval: rulings and disclosures.
//!
//! A disclosure is durable in the outbox before the first byte leaves, and reaches the ledger when the network allows.
//! The reasons in a ruling are part of the protocol: the requester shows them as they are.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_consensus::kernel::{self, NodeRecord};
use tessera_consensus::{Lane, NodeId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{READINGS_MAX, Reading, RefusalCode, RetrievalRequest, Seen};
use tessera_federation::retrieve::{Allowed, HolderView, NewDisclosure, RequesterRecord, Ruling};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, Manifest};
use tessera_policy::{Decision, Reason, ReasonCode};
use tessera_storage::engine::Batch;

use super::{AccessRequest, Authoriser, Review, Verdict};
use crate::Result;
use crate::catalogue::{self, Catalogue};
use crate::clock::Clock;
use crate::features::registration::Registrations;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::{Prefix, Store};
use crate::submission::{CommandContext, Commands};

const PAUSED: &str =
    "the holder is reviewing whose study this is, and does not disclose it meanwhile; contact the holder";
const IN_DOUBT: &str = "the patient data in this study conflict with the holder's other records, so a patient-wide \
                        consent does not cover it; ask the holder to resolve the conflict, or obtain a consent for \
                        this study alone";
const REVISION_GONE: &str = "the holder no longer has this revision; look the history up again";
const UNDECIDED: &str = "the holder could not decide now; try again later";

pub struct Holder {
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

fn refusal(code: RefusalCode, why: &str) -> Ruling {
    Ruling::Deny { code, reasons: vec![why.to_owned()] }
}

fn denial(reasons: &[Reason]) -> Ruling {
    Ruling::Deny { code: RefusalCode::DENIED, reasons: reasons.iter().map(ToString::to_string).collect() }
}

impl Holder {
    /// The trusted time, or the wall clock if there is none.
    pub fn now(&self) -> UnixMillis {
        self.clock.trusted().map_or_else(|_| self.clock.wall(), |(now, _)| now)
    }

    /// The ruling to send when [`Self::rule`] fails.
    pub fn undecided() -> Ruling {
        refusal(RefusalCode::HOLDER_FAULT, UNDECIDED)
    }

    /// Decides a request whose signature the retrieval session has verified.
    pub async fn rule(&self, request: &RetrievalRequest) -> Result<Ruling> {
        let wanted = &request.study;
        let registration = self.registrations.get(wanted.study_uid.as_str())?;
        // Only a permitted requester learns whether a study is here.
        let Some(registration) =
            registration.filter(|known| known.record == wanted.record && known.site == wanted.site)
        else {
            return Ok(denial(&[Reason::of(ReasonCode::NoBasis)]));
        };
        let (user, requester) = (request.user.clone(), request.requester_site.clone());
        let access = AccessRequest { user, requester, purpose: request.purpose, registration };
        let Verdict { decision, until, review } = self.authoriser.decide(&access).await?;
        if let Decision::Deny { .. } = &decision {
            tracing::info!(?decision, requester = %request.requester_site, "retrieval refused");
            return Ok(match (decision.for_requester(), review) {
                (_, Some(Review::Paused)) => refusal(RefusalCode::DENIED, PAUSED),
                (_, Some(Review::InDoubt)) => refusal(RefusalCode::DENIED, IN_DOUBT),
                (Decision::Deny { reasons }, None) => denial(&reasons),
                (Decision::Allow { .. }, None) => denial(&[]),
            });
        }
        // While the decision waited, a correction may have replaced the record and ended the study's hold.
        if self.registrations.get(wanted.study_uid.as_str())?.is_none_or(|known| known.record != wanted.record) {
            return Ok(denial(&[Reason::of(ReasonCode::NoBasis)]));
        }
        let Some(stored) = self.registrations.manifest(wanted.record, wanted.revision)? else {
            return Ok(refusal(RefusalCode::NOT_HERE, REVISION_GONE));
        };
        let manifest = Manifest::from_bytes(&stored.manifest)?;
        let readings = self.character_sets(&manifest)?;
        Ok(Ruling::Allow(Box::new(Allowed { manifest, salt: stored.salt, readings, until })))
    }

    /// The character sets that the operator configured for the objects' senders, as runs in the manifest's order.
    fn character_sets(&self, manifest: &Manifest) -> Result<Vec<Reading>> {
        let objects = catalogue::objects_of(self.catalogue.view(), manifest.study_uid.as_str(), None)?.into_iter();
        let configured: BTreeMap<String, String> =
            objects.filter_map(|it| Some((it.description.sop_instance, it.receipt.character_set?))).collect();
        let mut runs: Vec<Reading> = Vec::new();
        for (object, number) in manifest.objects.iter().zip(0u32..) {
            let Some(character_set) = configured.get(object.sop_instance.as_str()) else { continue };
            let is_full = runs.len() == READINGS_MAX;
            match runs.last_mut() {
                Some(last) if last.first + last.count == number && last.character_set == *character_set => {
                    last.count += 1;
                }
                _ if is_full => break,
                _ => runs.push(Reading { first: number, count: 1, character_set: character_set.clone() }),
            }
        }
        Ok(runs)
    }

    /// Records a disclosure durably, with the signed request as evidence of who asked and why.
    pub async fn record_disclosure(&self, disclosure: &NewDisclosure) -> Result<DisclosureId> {
        let public = disclosure.public(&self.ledger.node(), self.runtime.random());
        public.validate()?;
        let mut batch = Batch::new();
        self.store.put(&mut batch, Prefix::Disclosures, public.disclosure.as_bytes(), &disclosure.signed);
        let draft = CommandContext::None.draft(Lane::Bulk, v1::DISCLOSURE, public.to_bytes(), None);
        self.commands.enqueue_durably(draft, batch).await?;
        Ok(public.disclosure)
    }
}

impl HolderView for Holder {
    fn requester(&self, node: &NodeId) -> Option<RequesterRecord> {
        let record = kernel::node(self.ledger.state(), node).ok()?.filter(NodeRecord::is_active)?;
        let sites = record.join.join.sites.into_iter().map(|site| site.id).collect();
        Some(RequesterRecord { command_key: record.keys.command, sites })
    }

    fn certified(&self) -> Option<Seen> {
        self.ledger.seen()
    }

    fn has(&self, seen: &Seen) -> bool {
        let replica = self.ledger.replica();
        // A checkpoint from before the pruned part of the tree cannot be compared, and is taken as an ancestor.
        replica.root_at(seen.size).map_or_else(|_| replica.kept().tree >= seen.size, |root| root == seen.root)
    }

    fn clock_is_trusted(&self) -> bool {
        self.clock.trusted().is_ok()
    }

    fn freshness_limit_ms(&self, request: &RetrievalRequest) -> u64 {
        let agreed = self.authoriser.agreed(&request.study.site, &request.requester_site, request.purpose, self.now());
        self.ledger.domain().freshness_limit_ms.max(agreed.limit_ms)
    }
}
