//! The holder's side of a direct lookup: finds the patient in this archive, and describes what the rules allow.
//!
//! Outside an emergency, an unknown patient and a refusal get the same empty answer. In an emergency the case is
//! recorded and counted first, also if no study is found, so the budget bounds how many patients a site can probe.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_consensus::kernel::{self, NodeRecord};
use tessera_consensus::{NodeId, SiteId, UnixMillis, wire};
use tessera_federation::ledger_site;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{
    DirectLookup, Emergency, OFFERED_MAX, OFFERED_TEXT_CHARS_MAX, OfferedStudy, SiteReply,
};
use tessera_policy::{Action, BreakGlass, Decision, Defect, Purpose, ReasonCode, Role};
use tessera_storage::engine::Batch;

use super::authoriser::ConsentCache;
use super::wire::{OlderStudies, offer_cursor};
use super::{AccessRequest, Authoriser, Claim};
use crate::catalogue::StudyRecord;
use crate::clock::Clock;
use crate::features::audit::{self, Audit, Concerning};
use crate::features::emergencies::{Answer, Case, Cases};
use crate::features::registration::modalities;
use crate::features::visibility::{Audience, Extent};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::{Cursor, Store};
use crate::{Caller, Result, SiteConfig, lock, message};

/// How long a lookup waits for this replica to reach the requester's, which may hold a new consent or revocation.
const CATCH_UP_WAIT: Duration = Duration::from_secs(5);
/// Lookups by one site, emergencies apart, in one window.
const LOOKUPS_MAX: u32 = 120;
const WINDOW_MS: u64 = 60_000;

/// The start of a window, and the lookups in it.
type Window = (UnixMillis, u32);

pub struct Offers {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) cases: Arc<Cases>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// By site, and whether the lookups are emergencies.
    pub(crate) windows: Mutex<BTreeMap<(SiteId, bool), Window>>,
}

fn refused(code: RefusalCode) -> SiteReply {
    SiteReply::Refused { code, reasons: Vec::new() }
}

fn denied(reason: ReasonCode) -> SiteReply {
    SiteReply::Refused { code: RefusalCode::DENIED, reasons: vec![reason.number()] }
}

pub(super) fn count_cases(cases: &[Case], requester: &SiteId, holder: &SiteId) -> u32 {
    cases.iter().filter(|case| case.is_incoming && case.requester == *requester && case.holder == *holder).count()
        as u32
}

/// What the rules are told about a case that this holder has admitted.
pub(super) fn break_glass_of(case: &Case, budget: u32) -> Claim {
    Claim::BreakGlass(BreakGlass {
        reason: case.emergency.reason.clone(),
        confirmation: Some(case.emergency.confirmation.clone()),
        unreviewed_cases: case.unreviewed_before,
        unreviewed_cases_max: budget,
    })
}

impl Offers {
    /// Answers a request from the node that the transport has authenticated.
    pub async fn answer(&self, from: NodeId, lookup: &DirectLookup) -> SiteReply {
        self.answer_after(from, lookup, None).await
    }

    pub(crate) async fn answer_older(&self, from: NodeId, body: &[u8]) -> SiteReply {
        let Ok(OlderStudies { after, lookup }) = OlderStudies::from_bytes(body) else {
            return refused(RefusalCode::MALFORMED);
        };
        self.answer_after(from, &lookup, Some(Cursor::new(after.0, after.1))).await
    }

    async fn answer_after(&self, from: NodeId, lookup: &DirectLookup, after: Option<Cursor>) -> SiteReply {
        self.look_up(from, lookup, after).await.unwrap_or_else(|error| {
            tracing::error!(%error, "failed to answer a direct lookup");
            refused(RefusalCode::HOLDER_FAULT)
        })
    }

    async fn look_up(&self, from: NodeId, lookup: &DirectLookup, after: Option<Cursor>) -> Result<SiteReply> {
        let requester = ledger_site(lookup.user.site());
        let is_hospital = |node: &NodeRecord| node.is_active() && node.role != wire::v1::Role::Observer;
        let Some(node) = kernel::node(self.ledger.state(), &from)?.filter(is_hospital) else {
            return Ok(refused(RefusalCode::NOT_A_MEMBER));
        };
        if self.store.is_withheld(&self.ledger, &lookup.holder)? {
            return Ok(refused(RefusalCode::BEHIND));
        }
        let is_theirs = node.represents(&requester);
        let has_moved = self.ledger.moved_away(&lookup.holder)?.is_some();
        if !is_theirs || has_moved || !self.config.is_own(&lookup.holder) || requester == lookup.holder {
            return Ok(refused(RefusalCode::WRONG_PARTY));
        }
        if !self.is_within_limit(requester.clone(), lookup.emergency.is_some()) {
            return Ok(refused(RefusalCode::BUSY));
        }
        let (user, purpose) = (lookup.user.clone(), lookup.purpose);
        let claim = if lookup.has_encounter { Claim::Encounter } else { Claim::None };
        let request = AccessRequest { user, requester, purpose, action: Action::Describe, claim };
        let reply = match &lookup.emergency {
            Some(emergency) => self.answer_emergency(lookup, emergency, request).await?,
            None => self.answer_ordinary(lookup, &request, after).await?,
        };
        self.record(lookup, &reply).await.map(|()| reply)
    }

    fn is_within_limit(&self, from: SiteId, is_emergency: bool) -> bool {
        let (now, mut windows) = (self.runtime.monotonic(), lock(&self.windows));
        let (started, count) = windows.entry((from, is_emergency)).or_insert((now, 0));
        if now.since(*started) >= WINDOW_MS {
            (*started, *count) = (now, 0);
        }
        *count = count.saturating_add(1);
        *count <= LOOKUPS_MAX
    }

    async fn answer_ordinary(
        &self,
        lookup: &DirectLookup,
        request: &AccessRequest,
        after: Option<Cursor>,
    ) -> Result<SiteReply> {
        let has_caught_up = || (self.ledger.replica().certified_size() >= lookup.seen).then_some(());
        if self.store.may_lack_restrictions()
            || self.runtime.timeout(CATCH_UP_WAIT, self.ledger.wait_for(has_caught_up)).await.is_none()
        {
            return Ok(refused(RefusalCode::BEHIND));
        }
        let agreed = self.authoriser.agreed(&lookup.holder, &request.requester, lookup.purpose, self.clock.now());
        match self.clock.freshness_ms() {
            None => Ok(refused(RefusalCode::CLOCK)),
            Some(age) if age > self.ledger.domain().freshness_limit_ms.max(agreed.limit_ms) => {
                Ok(refused(RefusalCode::STALE))
            }
            Some(_) => Ok(SiteReply::Studies { studies: self.describe(lookup, request, after).await?.0, withheld: 0 }),
        }
    }

    async fn answer_emergency(
        &self,
        lookup: &DirectLookup,
        emergency: &Emergency,
        request: AccessRequest,
    ) -> Result<SiteReply> {
        let budget = self.authoriser.policy.in_force(&lookup.holder)?.settings.break_glass_budget;
        let case = match self.admit(lookup, emergency, &request.requester, budget)? {
            Ok(case) => case,
            Err(reason) => return Ok(denied(reason)),
        };
        let request = AccessRequest { claim: break_glass_of(&case, budget), ..request };
        let (studies, withheld) = self.describe_in_emergency(lookup, &request).await?;
        self.cases.set_answer(&case, Answer::Offered { studies: studies.clone(), withheld }).await?;
        Ok(SiteReply::Studies { studies, withheld })
    }

    /// Stores a new case if the requester's budget allows it. A repeated lookup must be the same case's.
    fn admit(
        &self,
        lookup: &DirectLookup,
        emergency: &Emergency,
        requester: &SiteId,
        budget: u32,
    ) -> Result<Result<Case, ReasonCode>> {
        if lookup.purpose != Purpose::Emergency {
            return Ok(Err(ReasonCode::BreakGlassPurpose));
        }
        if lookup.user.role() == Role::Service {
            return Ok(Err(ReasonCode::RoleNotAllowed));
        }
        let (_updating, mut batch) = (self.cases.lock(), Batch::new());
        if let Some(case) = self.cases.at_holder(&emergency.case, requester)? {
            let is_same = (&case.user, &case.holder, &case.patient) == (&lookup.user, &lookup.holder, &lookup.patient);
            let is_valid = case.is_incoming && is_same && self.cases.is_active(&case);
            return Ok(if is_valid { Ok(case) } else { Err(ReasonCode::BreakGlassUnconfirmed) });
        }
        let unreviewed_before = count_cases(&self.cases.unreviewed()?, requester, &lookup.holder);
        if unreviewed_before >= budget {
            return Ok(Err(ReasonCode::BreakGlassBudget));
        }
        let case = Case {
            emergency: emergency.clone(),
            is_incoming: true,
            requester: requester.clone(),
            holder: lookup.holder.clone(),
            user: lookup.user.clone(),
            patient: lookup.patient.clone(),
            opened: self.clock.now(),
            unreviewed_before,
            answer: Answer::None,
            review: None,
        };
        self.cases.put(&mut batch, &case);
        self.store.submit(batch)?;
        self.cases.announce(&case);
        tracing::warn!(%requester, case = %case.id(), "another site used break-glass access; review it within 72 hours");
        Ok(Ok(case))
    }

    /// The studies that the rules allow, newest first, and how many others the requester may be told of.
    pub(super) async fn describe(
        &self,
        lookup: &DirectLookup,
        request: &AccessRequest,
        after: Option<Cursor>,
    ) -> Result<(Vec<OfferedStudy>, u32)> {
        let (authoriser, mut identifiers) = (&self.authoriser, lookup.patient.clone());
        identifiers.retain(|identifier| identifier.defect() != Some(Defect::Placeholder));
        let mut studies = authoriser.identities.studies_under(&identifiers)?;
        studies.retain(|study| study.site == lookup.holder.as_str() && (study.objects > 0 || study.is_declared()));
        let cursor = |it: &StudyRecord| offer_cursor(&it.description.study_date, &it.description.study);
        studies.retain(|it| Some(cursor(it)) > after);
        match lookup.emergency {
            Some(_) => studies.sort_by(|one, other| other.description.study_date.cmp(&one.description.study_date)),
            None => studies.sort_by_cached_key(cursor),
        }
        let (mut offered, mut withheld, mut cache) = (Vec::new(), 0, ConsentCache::new());
        for study in &studies {
            let extent = authoriser.classifier.classify(study)?.class.extent_for(Audience::Enquirer);
            // The requester's history describes it already.
            if lookup.emergency.is_none() && extent == Extent::Described {
                continue;
            }
            let evidence = async { authoriser.evidence(&authoriser.held(study)?, request.need(), &mut cache).await };
            let evidence = match evidence.await {
                Ok(evidence) => evidence,
                // An error must not reveal a hidden study, nor keep the other studies from an emergency.
                Err(error) if extent == Extent::Nothing || lookup.emergency.is_some() => {
                    tracing::warn!(%error, "a direct lookup leaves out a study whose consents cannot be read");
                    withheld += u32::from(extent != Extent::Nothing);
                    continue;
                }
                Err(error) => return Err(error),
            };
            let is_secret = |code| matches!(code, ReasonCode::Hidden | ReasonCode::Withdrawn | ReasonCode::Sensitive);
            match authoriser.evaluate(request, &evidence)?.decision {
                Decision::Allow { .. } if offered.len() < OFFERED_MAX => offered.push(self.offer(study)?),
                Decision::Allow { .. } => withheld += 1,
                Decision::Deny { reasons } if reasons.iter().any(|reason| is_secret(reason.code)) => {}
                _ => withheld += u32::from(extent != Extent::Nothing),
            }
        }
        for study in authoriser.identities.disputed_under(&identifiers)? {
            let extent = authoriser.classifier.classify(&study)?.class.extent_for(Audience::Enquirer);
            let is_secret =
                extent == Extent::Nothing || authoriser.registrations.is_retracted(&study.description.study)?;
            withheld += u32::from(study.site == lookup.holder.as_str() && !is_secret);
        }
        Ok((offered, withheld))
    }

    fn offer(&self, study: &StudyRecord) -> Result<OfferedStudy> {
        let (text, it) = (|text: &str| text.chars().take(OFFERED_TEXT_CHARS_MAX).collect(), &study.description);
        let mark = crate::catalogue::declared::incomplete_mark(self.authoriser.catalogue.view(), &it.study)?;
        Ok(OfferedStudy {
            study: self.authoriser.registrations.reference_to(study)?,
            patient_name: text(&it.patient_name),
            sex: text(&it.sex),
            birth_date: text(&it.birth_date),
            study_date: text(&it.study_date),
            description: text(&format!("{mark}{}", it.study_description)),
            modalities: modalities(study),
            objects: study.objects,
        })
    }

    /// Adds the lookup to the audit trail before it is answered.
    async fn record(&self, lookup: &DirectLookup, reply: &SiteReply) -> Result<()> {
        let (user, role) = (format!("{}@{}", lookup.user.user(), lookup.user.site()), lookup.user.role());
        let caller = Caller { is_confined: true, ..Caller::operator(lookup.holder.clone(), &user, role) };
        let outcome = match reply {
            SiteReply::Studies { studies, .. } => message!("{} studies described", studies.len()),
            _ => "refused".into(),
        };
        let (action, detail) = match &lookup.emergency {
            Some(it) => {
                (audit::Action::BreakGlassReceived, message!("case {}, {outcome}: {}", it.case, it.reason.reveal()))
            }
            None => (audit::Action::DirectLookupReceived, message!("for {}, {outcome}", lookup.purpose)),
        };
        self.audit.log_access(&caller, action, Concerning::Identifiers(lookup.patient.clone()), detail).await
    }
}
