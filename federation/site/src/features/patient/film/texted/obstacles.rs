//! Decides whether a study's report is new, and whether its film needs the desk.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;

use super::subscriptions::Subscription;
use super::{TextedFilms, harvested};
use crate::catalogue::{self, StudyRecord, declared, summary};
use crate::features::audit::Concerning;
use crate::features::consultation::has_open_finding;
use crate::features::film::FilmError;
use crate::features::film::archive::Majority;
use crate::features::reports::{Standing, standings};
use crate::features::sensitivity::Class;
use crate::{Caller, Result};

/// Independent of the age at which a guardian's archive credential ends.
const ADULT_AGE: u32 = 18;
/// The most days from an examination to its text message.
const LATE_DAYS: i32 = 30;

/// Why a film was not sent. The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeskReason {
    /// The study was corrected or moved, or its patient's number was replaced while it waited.
    Corrected,
    /// The study is under identity review, or is not linked to the subscriber's number.
    IdentityInDoubt,
    /// Patient IDs were merged or unlinked since the confirmation.
    SubscriptionClosed,
    Sensitive,
    /// At the confirmation, so the number may be a parent's.
    Minor,
    UnknownAge,
    /// One is unacknowledged, or was withdrawn and the report that states it is not corrected yet.
    CriticalFinding,
    /// The examination is old or has no date, or its report is from the PACS's earlier stock.
    Late,
    /// The record of an earlier message may have been lost.
    Restored,
    /// The gateway kept failing.
    NotSent,
    /// The PACS lists what may be the report, but it has not been retrieved.
    ReportInPacs,
}

impl TextedFilms {
    pub(super) fn day_at(&self, unix_ms: u64) -> Result<Day> {
        Ok(self.standards.settings()?.value.day_at(unix_ms))
    }

    /// Whether a study has a current report, and had no final one before a time. A harvested or resent report arrives
    /// late, so its own date counts too. It may block.
    pub(super) fn is_reported_since(&self, uid: &str, start_ms: u64) -> Result<bool> {
        let images = &self.links.images;
        let first_day = self.day_at(start_ms)?;
        let objects = catalogue::objects_of(self.links.catalogue.view(), uid, None)?;
        let mut has_current = false;
        for (report, standing) in standings(&objects, |object| images.report_facts(object))? {
            if !matches!(standing, Standing::Current | Standing::Replaced) {
                continue;
            }
            let Some(facts) = images.report_facts(report)?.filter(|facts| facts.is_final) else { continue };
            let issued = facts.issued.get(..8).and_then(Day::parse);
            if report.receipt.received_ms < start_ms || issued.is_some_and(|day| day < first_day) {
                return Ok(false);
            }
            has_current |= standing == Standing::Current;
        }
        Ok(has_current)
    }

    /// The first reason against sending a study's film to a subscriber. It may block.
    pub(super) fn obstacle(&self, study: &StudyRecord, subscription: &Subscription) -> Result<Option<DeskReason>> {
        let links = &self.links;
        if let Some(reason) = self.reasons_for_care(study, Some(subscription), subscription.confirmed_ms)?.first() {
            return Ok(Some(*reason));
        }
        let Some(examined) = Day::parse(&study.description.study_date) else { return Ok(Some(DeskReason::Late)) };
        if self.standards.today()?.since(examined) > LATE_DAYS
            || harvested::has_historic_report(links.catalogue.view(), &study.description.study)?
        {
            return Ok(Some(DeskReason::Late));
        }
        if let Some(restore) = links.store.restored()
            && examined <= self.day_at(restore.at.0)?
        {
            return Ok(Some(DeskReason::Restored));
        }
        Ok(None)
    }

    /// Every reason why handing over a study's film needs a person's judgement. It may block.
    fn reasons_for_care(
        &self,
        study: &StudyRecord,
        subscription: Option<&Subscription>,
        adult_by_ms: u64,
    ) -> Result<Vec<DeskReason>> {
        let links = &self.links;
        let identities = &links.validity.identities;
        let uid = &study.description.study;
        let mut reasons = Vec::new();
        if summary::has_had_correction(links.catalogue.view(), uid)? {
            reasons.push(DeskReason::Corrected);
        }
        if let Some(subscription) = subscription
            && self.is_closed(subscription)?
        {
            reasons.push(DeskReason::SubscriptionClosed);
        }
        let is_theirs = subscription
            .is_none_or(|subscription| identities.belongs_to(study, std::slice::from_ref(&subscription.patient)));
        if !is_theirs || identities.is_under_review(study)? {
            reasons.push(DeskReason::IdentityInDoubt);
        }
        if links.classifier.classify(study)?.class != Class::default() {
            reasons.push(DeskReason::Sensitive);
        }
        match links.majority(std::slice::from_ref(study), ADULT_AGE, adult_by_ms)? {
            Majority::Child(_) => reasons.push(DeskReason::Minor),
            Majority::Unknown => reasons.push(DeskReason::UnknownAge),
            Majority::Adult => {}
        }
        let cases = self.cases.with_study(uid)?;
        let awaits_correction = cases
            .iter()
            .any(|case| case.state.study().uid.as_str() == uid.as_str() && case.awaited_corrector().is_some());
        if awaits_correction || has_open_finding(&self.cases, &links.store, uid)? {
            reasons.push(DeskReason::CriticalFinding);
        }
        Ok(reasons)
    }

    /// What whoever issues a study's film by hand must know, whether or not its patient has subscribed.
    pub async fn cautions(self: &Arc<Self>, caller: &Caller, uid: &str) -> Result<Vec<DeskReason>> {
        let found = self.own_study(uid.trim())?;
        let study = found.filter(|study| caller.may_see(&study.site)).ok_or(FilmError::StudyNotFound)?;
        let shown = vec![Concerning::Study(study.description.study.clone())];
        self.links.audit.record_listed(caller, "cautions for a film", shown).await?;
        let this = self.clone();
        self.links.runtime.offload(move || this.cautions_for(&study)).await
    }

    /// It may block.
    fn cautions_for(&self, study: &StudyRecord) -> Result<Vec<DeskReason>> {
        let subscription = self.subscriber(study)?;
        let mut reasons = self.reasons_for_care(study, subscription.as_ref(), self.links.clock.now().0)?;
        if let Some(subscription) = &subscription
            && self.awaits_pacs(study, subscription)?
        {
            reasons.push(DeskReason::ReportInPacs);
        }
        Ok(reasons)
    }

    /// Whether a subscriber's study has no report here, but may have one in its PACS. It may block.
    pub(super) fn awaits_pacs(&self, study: &StudyRecord, subscription: &Subscription) -> Result<bool> {
        let view = self.links.catalogue.view();
        let uid = &study.description.study;
        let confirmed = self.day_at(subscription.confirmed_ms)?;
        let is_examined_since = Day::parse(&study.description.study_date).is_some_and(|day| day >= confirmed);
        let is_expected = is_examined_since || declared::was_new(view, uid)?;
        Ok(is_expected && harvested::may_have_unretrieved_report(view, study)? && !self.is_reported_since(uid, 0)?)
    }
}
