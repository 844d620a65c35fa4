//! Tells the referrer that a booked study has a critical finding or a report, and how its follow-ups stand.
//!
//! The news names no finding and no third hospital, and goes only where the study's images could.

use std::collections::BTreeMap;

use tessera_federation::ConsultationId;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::super::wire::Referral;
use super::super::{REFERRALS, Referrals, Side};
use super::wire::{Booking, News};
use crate::catalogue::feed::Change;
use crate::catalogue::{self, StudyRecord};
use crate::features::audit::Action;
use crate::features::consultation::ConsultationError;
use crate::features::consultation::cases::grounds::assertion;
use crate::features::consultation::findings::{self, FindingChange};
use crate::features::follow_ups::{self, List};
use crate::features::orders::{BOOKED_STUDIES, Booked, filing};
use crate::{Caller, Result, lock};

/// A referral must fit into a message. Beyond this, its news is retracted.
const ENTRIES_MAX: usize = 200;

impl Referral {
    pub(crate) fn told(&self) -> BTreeMap<[u8; 32], &[News]> {
        let mut latest = BTreeMap::new();
        for (_, step) in self.booking_steps(Side::Receiver) {
            if let Booking::Told(study, news) = step {
                latest.insert(*study, news.as_slice());
            }
        }
        latest
    }

    /// What has come of its booked studies, the most pressing first.
    pub fn study_news(&self) -> Vec<News> {
        let mut all = Vec::from_iter(self.told().into_values().flatten().copied());
        all.sort();
        all
    }
}

impl Referrals {
    /// Call it when a study, its findings or its follow-ups have changed.
    pub(crate) async fn follow_booked(&self, uid: &str) -> Result<()> {
        let (cases, store) = (&self.cases, &self.cases.store);
        if REFERRALS.is_empty(store)? {
            return Ok(());
        }
        let study = catalogue::study(cases.catalogue.view(), uid)?.filter(|it| it.fetched_from.is_none());
        let Some(study) = study else { return Ok(()) };
        if let Some(booked) = BOOKED_STUDIES.get(store, uid)? {
            self.tell(&study, booked).await?;
            if booked.filing == filing(&study) {
                return Ok(());
            }
        }
        let Some(id) = cases.laboratory.orders.booking_of(&study)? else { return Ok(()) };
        let Some(referral) = cases.book.referral(&id)? else { return Ok(()) };
        let is_exempt = referral.booking_steps(Side::Sender).find_map(|(_, step)| match step {
            Booking::Justified { is_exempt } => Some(*is_exempt),
            _ => None,
        });
        let (booked, mut batch) = (Booked { referral: id, filing: filing(&study), is_exempt }, Batch::new());
        BOOKED_STUDIES.put(store, &mut batch, uid, &booked);
        Change::Tied(uid.to_owned()).note(&mut batch);
        store.submit(batch)?;
        self.tell(&study, booked).await
    }

    async fn tell(&self, study: &StudyRecord, booked: Booked) -> Result<()> {
        let Some(referral) = self.cases.book.referral(&booked.referral)? else { return Ok(()) };
        let (ledger, letter) = (&self.cases.ledger, referral.letter());
        if ledger.moved_away(&letter.to)?.is_some() || ledger.has_departed(&letter.by.site)? {
            return Ok(());
        }
        let before = referral.told().get(&booked.filing).map(|it| it.to_vec()).unwrap_or_default();
        let stands = booked.filing == filing(study) && referral.entries(Side::Receiver).count() < ENTRIES_MAX;
        let mut news = if stands { self.news_of(study)? } else { Vec::new() };
        if news != before && !news.is_empty() && !self.may_hear(&referral, study).await? {
            news.clear();
        }
        let had_report = before.iter().any(|it| matches!(it, News::Reported | News::Retracted));
        if (news.is_empty() && !before.is_empty()) || (had_report && !news.contains(&News::Reported)) {
            news.push(News::Retracted);
        }
        if news == before { Ok(()) } else { self.put_news(&booked.referral, Booking::Told(booked.filing, news)) }
    }

    fn put_news(&self, id: &ConsultationId, step: Booking) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let Some(mut referral) = self.cases.book.referral(id)? else { return Ok(()) };
        self.append(&mut referral, Side::Receiver, None, step);
        let node = Caller::operator(referral.letter().to.clone(), "referral", Role::Service);
        let detail = "sent news of a booked examination";
        self.cases.audit.stage(&mut batch, &node, Action::Consultation, &referral.subject(), detail)?;
        self.commit(batch, &referral).map(drop)
    }

    /// Nothing, if the study is sensitive, erased or in doubt.
    fn news_of(&self, study: &StudyRecord) -> Result<Vec<News>> {
        let (uid, assessor, cases) = (study.description.study.as_str(), &self.assessor, &self.cases);
        let (class, mut news) = (assessor.classifier.classify(study)?.class, Vec::new());
        if !class.is_ordinary()
            || assessor.registrations.has_erasure_decision(uid)?
            || assessor.identities.is_under_review(study)?
        {
            return Ok(news);
        }
        for it in findings::of_study(&cases.store, uid)? {
            let correction = it.last(FindingChange::Withdrawn).or(it.last(FindingChange::Disagreed));
            news.push(if correction.is_some() || it.is_study_deleted() {
                News::CriticalCorrected
            } else {
                News::Critical
            });
        }
        // Waits for a case's change that is being written.
        drop(cases.book.lock());
        for (id, _) in cases.book.watchers(uid)? {
            if let Some(case) = cases.book.get(&id)?.filter(|it| it.state.study().uid.as_str() == uid) {
                news.extend(std::iter::repeat_n(News::Critical, case.state.critical.len()));
            }
        }
        news.extend(assessor.get(uid)?.is_some_and(|it| it.summary().has_report).then_some(News::Reported));
        // The search after the due date goes by the certified time.
        let now = self.clock.now().max(cases.ledger.certified_at().unwrap_or_default());
        let today = self.standards.settings()?.value.day_at(now.0);
        for it in follow_ups::of_study(&cases.store, uid)? {
            news.push(match it.window.map(|window| window.due) {
                _ if it.ended.is_some() => News::Ended,
                None => News::Undated,
                Some(due) if it.list() != List::Open => News::Done(due),
                Some(due) if due < today && it.was_watched_on(due) => News::Overdue(due),
                Some(due) => News::Due(due),
            });
        }
        Ok(news)
    }

    /// Fails without a firm answer from the rules, so that the change is looked at again.
    async fn may_hear(&self, referral: &Referral, study: &StudyRecord) -> Result<bool> {
        let (person, is_uncertain) = self.referred_person(referral, Side::Receiver)?;
        let (authoriser, letter) = (&self.cases.holder.authoriser, referral.letter());
        let mut claim = letter.enclosure.claim(letter, &letter.to);
        // A signed form covers only the studies that the doctor chose.
        claim.has_signed_form = false;
        let evidence = authoriser.order_evidence(&study.description.study, &letter.to, &person.certain, claim).await?;
        // A corrected study is withdrawn until its new record is in the ledger.
        let is_settled = !self.assessor.registrations.is_being_replaced(&study.description.study)?;
        match authoriser.case_refusal(&evidence, &assertion(&letter.by, Role::Physician)?)? {
            None if !self.cases.store.may_lack_restrictions() => Ok(!is_uncertain),
            Some(refusal) if refusal.is_lasting && is_settled => Ok(false),
            _ => Err(ConsultationError::ReferralChanged.into()),
        }
    }
}
