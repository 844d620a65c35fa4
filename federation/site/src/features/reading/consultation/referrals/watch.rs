//! Passes corrections on to the other hospital, and fetches its studies before a doctor needs them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::consultation::{Title, Urgency};
use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_policy::{Role, Uid};
use tessera_storage::engine::Batch;

use super::quoted::{has_unlisted_move, referrals_quoting};
use super::state::OPEN_MS;
use super::wire::{Enclosure, Event, Listing, Referral};
use super::{RECENT_REFERRALS, REFERRALS, Referrals, Side, State};
use crate::catalogue::copies::CopyId;
use crate::catalogue::feed::{Change, Follower};
use crate::features::consultation::cases::grounds::assertion;
use crate::features::consultation::wire::Person;
use crate::features::consultation::{Cases, MINUTE_MS};
use crate::features::disclosure::CaseRefusal;
use crate::features::patients::patient_term;
use crate::features::prefetch::Prefetch;
use crate::retry::{retry_on_error, run_checks};
use crate::store::{Cursor, Ordered};
use crate::{Caller, Result, lock};

/// A study that the queue has given up is asked for again after this long.
const PREFETCH_RETRY_MS: u64 = 10 * MINUTE_MS;
/// The queue goes on by itself, so a long transfer holds up no other referral.
const PREFETCH_WAIT: Duration = Duration::from_millis(100);
/// How often a referral that shares no study is checked, unless its patient or its studies change.
const SWEEP_MS: u64 = 360 * MINUTE_MS;

/// One version of one study, for one user.
pub(super) type Job = (ConsultationId, Option<CopyId>, String);

pub(super) static BY_STUDY: Ordered<Referral> = Ordered {
    name: "study",
    terms: |it| {
        let enclosures = Side::BOTH.into_iter().filter_map(|side| it.enclosure(side));
        enclosures.flat_map(|it| &it.studies).map(|uid| uid.as_str().into()).collect()
    },
    position: |_| 0,
};

pub(super) static BY_PATIENT: Ordered<Referral> = Ordered {
    name: "patient",
    terms: |it| {
        let patients = Side::BOTH.into_iter().filter_map(|side| it.enclosure(side)).map(|it| &it.patient);
        patients.flat_map(|it| it.numbers.iter().chain([&it.id])).chain(it.booked_patient()).map(patient_term).collect()
    },
    position: |_| 0,
};

pub(super) static SHARING: Ordered<Referral> =
    Ordered { name: "sharing", terms: |_| vec![Vec::new()], position: Referral::shared_until_ms };

impl Referral {
    /// Who sent it, or who last gave an appointment.
    fn doctor(&self, side: Side) -> Option<&Person> {
        match side {
            Side::Sender => Some(&self.letter().by),
            Side::Receiver => self.newest(State::Accepted).map(|it| &it.by).filter(|it| !it.is_pool()),
        }
    }

    pub(super) fn doctor_or_chief(&self, side: Side) -> Person {
        let (site, title) = (self.site(side).clone(), Some(Title::Chief));
        let unknown = Person { site, user: "referral".into(), name: String::new(), title };
        self.doctor(side).cloned().unwrap_or(unknown)
    }
}

/// A side's listing by this node's records, before the access rules are asked. It may block.
fn present_listing(cases: &Cases, referral: &Referral, side: Side) -> Result<Listing> {
    let (validity, site, before) = (&cases.holder.validity, referral.site(side), referral.listing(side));
    let mut listing = Listing { changed: before.changed, warnings: before.warnings, ..Listing::default() };
    let Some(enclosure) = referral.enclosure(side) else { return Ok(listing) };
    let (caller, patient) = (Caller { is_confined: true, ..Caller::anonymous(site.clone()) }, &enclosure.patient);
    let details = cases.laboratory.orders.patient_details(&caller, &patient.id)?;
    if !patient.has_numbers(validity)? || !details.disagreements(&patient.details).is_empty() {
        return Ok(Listing { is_in_doubt: true, ..listing });
    }
    listing.is_in_doubt = side == Side::Sender && has_unlisted_move(cases, referral.letter())?;
    for uid in &enclosure.studies {
        let Some(study) = enclosure.study(validity, site, uid)? else { continue };
        listing.studies.extend(match referral.is_sharing(side, validity.clock.now()) {
            true => Some(cases.describe(&study)?).filter(|it| it.reference().is_some()),
            false => before.studies.iter().find(|it| it.uid == *uid).cloned(),
        });
    }
    Ok(listing)
}

/// The referrals of a changed study or patient. It may block.
fn affected_by(cases: &Cases, change: &Change) -> Result<BTreeSet<ConsultationId>> {
    let patient = cases.holder.validity.identities.affected_by(change)?;
    let of_patient = REFERRALS.ordered(&cases.store, &BY_PATIENT, patient.iter().map(patient_term).collect(), None)?;
    let of_study = REFERRALS.ordered(&cases.store, &BY_STUDY, Vec::from_iter(change.study().map(Vec::from)), None)?;
    let booked = cases.laboratory.orders.booked_referrals(&patient)?;
    let quoting = change.study().map(|uid| referrals_quoting(cases, uid)).transpose()?.unwrap_or_default();
    of_patient.chain(of_study).map(|it| Ok(it?.1.id())).chain(booked.into_iter().chain(quoting).map(Ok)).collect()
}

impl Referrals {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let cases = &self.cases;
        let wake = |is_idle: bool| match is_idle {
            true => vec![self.changed.listen()],
            false => vec![self.changed.listen(), cases.writer.changes.on_change()],
        };
        let studies = cases.catalogue.feed.follow(Follower::Referrals, &*self.runtime, |it| self.check_study(it));
        futures::future::try_join(studies, run_checks(&*self.runtime, wake, || self.check_due())).await.map(drop)
    }

    pub(crate) async fn check_study(&self, change: Change) -> Result<()> {
        let (cases, copy) = (self.cases.clone(), change.clone());
        for id in self.runtime.offload(move || affected_by(&cases, &copy)).await? {
            if RECENT_REFERRALS.contains(&self.cases.store, &id)? {
                self.revalidate(&id).await?;
            }
            self.share_reactions(&id).await?;
        }
        match change {
            Change::Study(uid) | Change::Assessed(uid) | Change::Tied(uid) => self.follow_booked(&uid).await,
            Change::Patient(_) | Change::Left(_) | Change::Prompt(_) => Ok(()),
        }
    }

    /// Consents and access rules apply only to the referrals that share studies.
    async fn check_due(self: &Arc<Self>) -> Result<bool> {
        let (now, swept) = (self.runtime.monotonic(), *lock(&self.swept));
        // While records may still return after a restore, a check skips the older referrals.
        let is_settled = !self.cases.messages.may_return(UnixMillis(0));
        if !is_settled || swept.is_none_or(|at| now.since(at) >= SWEEP_MS) {
            return self.check_all().await.inspect(|_| *lock(&self.swept) = is_settled.then_some(now));
        }
        self.check_each(self.sharing_ids()?).await
    }

    fn sharing_ids(&self) -> Result<Vec<ConsultationId>> {
        let now = Cursor::new(self.clock.lower_bound().min(self.clock.now()).0, 0);
        REFERRALS.ordered(&self.cases.store, &SHARING, vec![Vec::new()], Some(now))?.map(|it| Ok(it?.1.id())).collect()
    }

    /// Returns whether there is anything to watch.
    pub(crate) async fn check_all(self: &Arc<Self>) -> Result<bool> {
        self.check_each(self.recent_ids()?).await
    }

    async fn check_each(self: &Arc<Self>, ids: Vec<ConsultationId>) -> Result<bool> {
        let now = self.runtime.monotonic();
        lock(&self.prefetched).retain(|_, at| now.since(*at) < PREFETCH_RETRY_MS);
        for id in &ids {
            retry_on_error(self.end_if_party_left(id), "referrals")?;
            retry_on_error(self.revalidate(id).await, "referrals")?;
            retry_on_error(self.share_reactions(id).await, "referrals")?;
            retry_on_error(self.prefetch(id).await, "referrals")?;
            retry_on_error(self.retire(id), "referrals")?;
        }
        if REFERRALS.is_empty(&self.cases.store)? {
            return Ok(false);
        }
        let this = self.clone();
        self.runtime.offload(move || this.report_figures()).await.map(|()| true)
    }

    /// Why the rules would refuse a study to the other side's doctor. Until that doctor is known, it is a chief, since
    /// each fetch is decided again for its own user. Also whether an opt-out at another site may be unknown.
    pub(super) async fn refusal(
        &self,
        referral: &Referral,
        side: Side,
        enclosure: &Enclosure,
        study: &Uid,
        may_ask_core: bool,
    ) -> Result<(Option<CaseRefusal>, bool)> {
        let (authoriser, claim) =
            (&self.cases.holder.authoriser, enclosure.claim(referral.letter(), referral.site(side)));
        let evidence = authoriser.case_evidence(std::slice::from_ref(study), claim, may_ask_core).await?;
        let doctor = &referral.doctor_or_chief(side.other());
        let refusal = match authoriser.case_refusal(&evidence, &assertion(doctor, Role::Physician)?)? {
            Some(_) => authoriser.case_refusal(&evidence, &assertion(doctor, Role::Radiologist)?)?,
            None => None,
        };
        Ok((refusal, authoriser.may_miss_opt_out(&evidence)))
    }

    /// Brings this node's listings up to the present facts.
    pub(super) async fn revalidate(&self, id: &ConsultationId) -> Result<()> {
        for side in Side::BOTH {
            let Some(mut referral) = self.cases.book.referral(id)? else { break };
            if !self.cases.config.is_own(referral.site(side)) || self.cases.messages.may_return(referral.letter().at) {
                continue;
            }
            let mut listing = self.allowed_listing(&referral, side).await?;
            let before = referral.listing(side);
            let has_lost = before.studies.iter().any(|had| listing.studies.iter().all(|it| it.uid != had.uid));
            listing.warnings += u32::from(has_lost || (listing.is_in_doubt && !before.is_in_doubt));
            let _updating = lock(&self.updating);
            // A change in the meantime has made the referral due again.
            if listing != *referral.listing(side) && self.cases.book.referral(id)?.as_ref() == Some(&referral) {
                self.set_listing(&mut referral, side, listing);
                self.commit(Batch::new(), &referral)?;
            }
        }
        Ok(())
    }

    /// Without a firm answer from the rules, a study is neither withdrawn nor listed again.
    async fn allowed_listing(&self, referral: &Referral, side: Side) -> Result<Listing> {
        let (cases, copy) = (self.cases.clone(), referral.clone());
        let mut listing = self.runtime.offload(move || present_listing(&cases, &copy, side)).await?;
        let (Some(enclosure), true) = (referral.enclosure(side), referral.is_sharing(side, self.clock.now())) else {
            return Ok(listing);
        };
        if self.is_shared_too_long(referral, side)? {
            listing.studies.clear();
        }
        for study in std::mem::take(&mut listing.studies) {
            let is_listed = match self.refusal(referral, side, enclosure, &study.uid, false).await {
                Ok((None, _)) if !self.cases.store.may_lack_restrictions() => true,
                Ok((Some(refusal), _)) if refusal.is_lasting => false,
                _ => referral.listing(side).studies.iter().any(|it| it.uid == study.uid),
            };
            listing.studies.extend(is_listed.then_some(study));
        }
        Ok(listing)
    }

    /// In whose name a side's node fetches: until the day of the appointment, or until the result is seen.
    fn prefetcher(&self, referral: &Referral, side: Side) -> Result<Option<Caller>> {
        let cases = &self.cases;
        let is_due = match (side, referral.newest(State::Accepted).map(|it| &it.event)) {
            (Side::Receiver, Some(Event::Accepted { date, .. })) => self.standards.today()?.compact() <= *date,
            _ => referral.has_news(side),
        };
        let Some(doctor) = referral.doctor(side).filter(|it| is_due && cases.config.is_own(&it.site)) else {
            return Ok(None);
        };
        let (account, role) =
            (cases.accounts.enabled(&doctor.user)?, self.experts.reading_role(&doctor.site, &doctor.user)?);
        Ok(account.zip(role).map(|(account, role)| account.acting_as(role)))
    }

    async fn prefetch(&self, id: &ConsultationId) -> Result<()> {
        let cases = &self.cases;
        let Some(queue) = (self.images.queue)() else { return Ok(()) };
        let Some(referral) = cases.book.referral(id)? else { return Ok(()) };
        for side in Side::BOTH {
            let Some(caller) = self.prefetcher(&referral, side)? else { continue };
            for study in referral.shared_with(&caller.site, self.clock.now()) {
                let job = (*id, study.copy(), caller.user.clone());
                let is_recent = lock(&self.prefetched).contains_key(&job);
                if is_recent || self.images.is_here(&caller, study)? {
                    continue;
                }
                lock(&self.prefetched).insert(job, self.runtime.monotonic());
                let is_urgent = referral.letter().urgency == Urgency::Emergency;
                let wanted = Prefetch::Case { case: *id, study: Box::new(study.clone()), is_urgent };
                let queued = self.runtime.timeout(PREFETCH_WAIT, queue.prefetch(&caller, wanted)).await;
                retry_on_error(queued.transpose().map(drop), "referrals")?;
            }
        }
        Ok(())
    }

    /// Takes a referral that ended long ago off the recent ones, unless it has unseen news.
    fn retire(&self, id: &ConsultationId) -> Result<()> {
        let (_updating, cases) = (lock(&self.updating), &self.cases);
        let Some(it) = cases.book.referral(id)? else { return Ok(()) };
        let is_unseen = Side::BOTH.into_iter().any(|side| cases.config.is_own(it.site(side)) && it.has_news(side));
        if it.is_open() || is_unseen || self.clock.lower_bound().since(it.changed()) < OPEN_MS {
            return Ok(());
        }
        RECENT_REFERRALS.remove(&cases.store, id).map(drop)
    }
}
