//! Carries the sender's screening answers, and both hospitals' contrast reactions, with a referral.
//!
//! As with the referral itself, each change sends the whole record and merging is idempotent. The order of fields is
//! part of the wire and disk formats.

use serde::{Deserialize, Serialize};
use tessera_clinical::precautions::Dose;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{MESSAGE_BYTES_MAX, Message};
use tessera_policy::{Identifier, Role};
use tessera_storage::engine::{Batch, Ticket};

use super::state::OPEN_MS;
use super::watch::BY_PATIENT;
use super::wire::{REFERRAL_SCREENING, Referral, TIME_MAX, Tagged};
use super::{REFERRALS, Referrals, Side, State, conditions};
use crate::features::audit::Action;
use crate::features::consultation::cases::grounds::assertion;
use crate::features::consultation::{CaseWriter, ConsultationError, invalid};
use crate::features::deletions::{Item, was_deleted};
use crate::features::orders::authorship::{Author, NewAnswers, Save, keep_save};
use crate::features::orders::{Answered, ContrastRecord, Exposure, PersonIds};
use crate::store::tables;
use crate::{Caller, Result, lock};

/// Of each site, the newest first.
const REACTIONS_MAX: usize = 32;

/// A reaction, and when its site last said something about it. One that is withdrawn has an empty dose.
type Report = Tagged<(UnixMillis, Exposure)>;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Shared {
    referral: ConsultationId,
    answered: Option<Tagged<Answered>>,
    reports: Vec<Report>,
}

tables! {
    /// Referral: the screening answers that later ones replaced at this node.
    REFERRAL_ANSWER_SAVES: Table<ConsultationId, Vec<Save>> {
        number: 712, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Referral, restore: Backup, correction: Kept, deletion: With(|referral: &Referral| [referral.id()]),
    }
    /// Referral: its screening answers, and the patient's contrast reactions at both hospitals.
    REFERRAL_SCREENINGS: Table<ConsultationId, Shared> {
        number: 722, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Referral, restore: Awaited, correction: Kept, deletion: With(|referral: &Referral| [referral.id()]),
    }
}

impl Format for Shared {
    const WHAT: &'static str = "screening";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        let is_valid = self.reports.len() <= 2 * REACTIONS_MAX
            && self.answered.iter().all(|it| it.value.changed < TIME_MAX)
            && self.reports.iter().all(|it| it.value.1.recorded < TIME_MAX);
        if is_valid { Ok(()) } else { Self::invalid("bounds") }
    }
}

impl Shared {
    fn of_site(&self, site: &SiteId) -> Vec<Exposure> {
        self.reports.iter().map(|it| &it.value.1).filter(|it| it.site == *site).cloned().collect()
    }

    fn merge(&mut self, new: Report) {
        let (order, site) = (new.value.1.order, &new.value.1.site);
        match self.reports.iter().position(|it| it.value.1.order == order && it.value.1.site == *site) {
            Some(at) if self.reports[at].value.0 < new.value.0 => self.reports[at] = new,
            None if self.of_site(site).len() < REACTIONS_MAX => self.reports.push(new),
            _ => {}
        }
    }
}

/// What a referral says for screening.
pub(crate) struct Referred {
    pub referral: Referral,
    pub answered: Option<Answered>,
    pub reactions: Vec<Exposure>,
    /// The referral may be about another person.
    pub is_uncertain: bool,
}

/// The referral that a screening message is about.
pub(crate) fn screened_referral(body: &[u8]) -> Option<ConsultationId> {
    Shared::from_bytes(body).ok().map(|shared| shared.referral)
}

fn save_of(referral: &Referral, answered: Answered) -> Save {
    Save { answered, author: Author::Clinician, patient: referral.letter().enclosure.patient.id.clone() }
}

impl CaseWriter {
    /// For a restored party.
    pub(crate) fn resend_screening(&self, batch: &mut Batch, referral: &Referral) -> Result<()> {
        let stored = REFERRAL_SCREENINGS.get(&self.book.store, &referral.id())?;
        stored.map_or(Ok(()), |it| self.send_screening(batch, referral, &it))
    }

    fn send_screening(&self, batch: &mut Batch, referral: &Referral, shared: &Shared) -> Result<()> {
        let Some(to) = Side::BOTH.into_iter().find(|it| !self.config.is_own(referral.site(*it))) else { return Ok(()) };
        let lane = (referral.site(to.other()).clone(), referral.site(to).clone(), REFERRAL_SCREENING);
        self.messages.put(batch, lane, *referral.id().as_bytes(), shared)
    }
}

impl Referrals {
    pub(super) fn forget_screening(&self, batch: &mut Batch, id: &ConsultationId) {
        REFERRAL_SCREENINGS.delete(&self.cases.store, batch, id);
        REFERRAL_ANSWER_SAVES.delete(&self.cases.store, batch, id);
        conditions::forget(&self.cases.store, batch, id);
    }

    /// The oldest first.
    fn earlier_saves(&self, id: &ConsultationId) -> Result<Vec<Save>> {
        let mut saves = REFERRAL_ANSWER_SAVES.get(&self.cases.store, id)?.unwrap_or_default();
        conditions::load(&self.cases.store, id, saves.iter_mut().map(|save| &mut save.answered))?;
        Ok(saves)
    }

    fn present_answers(&self, shared: &Shared) -> Result<Option<Answered>> {
        let mut answered = shared.answered.as_ref().map(|tagged| tagged.value.clone());
        conditions::load(&self.cases.store, &shared.referral, answered.iter_mut())?;
        Ok(answered)
    }

    /// The present answers that the caller may see, and then the earlier ones.
    pub(crate) fn saves_of(&self, referral: &Referral, present: Option<Answered>) -> Result<Vec<Save>> {
        let Some(present) = present else { return Ok(Vec::new()) };
        let mut saves = self.earlier_saves(&referral.id())?;
        saves.push(save_of(referral, present));
        saves.reverse();
        Ok(saves)
    }

    /// Returns the earlier saves that remain. Hold the lock.
    fn keep_replaced(&self, batch: &mut Batch, referral: &Referral, replaced: Option<Answered>) -> Result<Vec<Save>> {
        let mut saves = self.earlier_saves(&referral.id())?;
        if let Some(replaced) = replaced {
            keep_save(&mut saves, save_of(referral, replaced));
            REFERRAL_ANSWER_SAVES.put(&self.cases.store, batch, &referral.id(), &saves);
        }
        Ok(saves)
    }

    fn shared(&self, referral: ConsultationId) -> Result<Shared> {
        let stored = REFERRAL_SCREENINGS.get(&self.cases.store, &referral)?;
        Ok(stored.unwrap_or(Shared { referral, answered: None, reports: Vec::new() }))
    }

    /// Hold the lock.
    fn commit_shared(&self, mut batch: Batch, referral: &Referral, shared: &Shared) -> Result<Ticket> {
        REFERRAL_SCREENINGS.put(&self.cases.store, &mut batch, &referral.id(), shared);
        self.cases.writer.send_screening(&mut batch, referral, shared)?;
        self.cases.messages.submit(batch)
    }

    pub(crate) fn carries_screening(&self, referral: &Referral) -> Result<bool> {
        self.carries_screening_between(referral.site(Side::Sender), referral.site(Side::Receiver))
    }

    pub(crate) fn carries_screening_between(&self, sender: &SiteId, receiver: &SiteId) -> Result<bool> {
        let is_local = self.cases.config.is_own(sender) && self.cases.config.is_own(receiver);
        Ok(is_local || self.cases.ledger.has_protocol_4()?)
    }

    /// The referred patient at one side, and whether that may be another person than the letter's.
    pub(crate) fn referred_person(&self, referral: &Referral, side: Side) -> Result<(PersonIds, bool)> {
        let (orders, patient) = (&self.cases.laboratory.orders, &referral.letter().enclosure.patient);
        let mut given: Vec<Identifier> = vec![patient.id.clone()];
        if side == Side::Receiver {
            given.extend(patient.numbers.iter().chain(referral.enclosure(side).map(|it| &it.patient.id)).cloned());
            given.extend(referral.booked_patient().cloned());
            given.extend(orders.booked_patients(referral.site(side), &referral.id())?);
        }
        let caller = Caller { is_confined: true, ..Caller::anonymous(referral.site(side).clone()) };
        let mut is_uncertain = referral.listing(Side::Sender).is_in_doubt;
        for id in &given {
            is_uncertain |= !orders.patient_details(&caller, id)?.disagreements(&patient.details).is_empty();
        }
        Ok((orders.person_ids(&given)?, is_uncertain))
    }

    /// A person's referrals from or to a site. It may block.
    ///
    /// Without a resident ID number, each booking makes a new patient ID. The others become `possible` ones.
    pub(crate) fn screenings_of(&self, site: &SiteId, person: &mut PersonIds) -> Result<Vec<Referred>> {
        let (orders, mut all) = (&self.cases.laboratory.orders, Vec::new());
        for id in orders.booked_referrals(&Vec::from_iter(person.certain.iter().cloned()))? {
            let booked = self.cases.book.referral(&id)?.filter(|it| it.letter().to == *site);
            person.possible.extend(booked.map(|it| it.letter().enclosure.patient.id.clone()));
        }
        for found in REFERRALS.ordered(&self.cases.store, &BY_PATIENT, person.terms(), None)? {
            let (_, referral) = found?;
            let Some(side) = referral.side_of(site) else { continue };
            let (referred, is_uncertain) = self.referred_person(&referral, side)?;
            if !referred.certain.is_disjoint(&person.possible) {
                if referral.letter().enclosure.patient.numbers.is_empty() {
                    person.possible.extend(orders.booked_patients(site, &referral.id())?);
                }
                let shared = self.shared(referral.id())?;
                let answered = self.present_answers(&shared)?;
                let reactions = shared.reports.into_iter().map(|it| it.value.1);
                all.push(Referred {
                    referral,
                    answered,
                    reactions: reactions.filter(|it| it.dose.reaction.is_some()).collect(),
                    is_uncertain: is_uncertain || referred.certain.is_disjoint(&person.certain),
                });
            }
        }
        Ok(all)
    }

    pub(crate) fn find_answers(&self, caller: &Caller, id: &str) -> Result<(Referral, Side, Option<Answered>)> {
        let (referral, side) = self.find(caller, id)?;
        let answered =
            self.present_answers(&self.shared(referral.id())?)?.filter(|_| !referral.is_concealed_from(side));
        Ok((referral, side, answered))
    }

    pub(crate) fn put_answers(&self, caller: &Caller, id: &str, new: &NewAnswers) -> Result<Ticket> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let (referral, side, before) = self.find_answers(caller, id)?;
        if side != Side::Sender || !referral.is_open() {
            return Err(ConsultationError::ReferralChanged.into());
        }
        if !self.carries_screening(&referral)? {
            return Err(invalid("answers", "referrals carry screening answers only once protocol 4 is active"));
        }
        self.cases.messages.require_room(&caller.site, &referral.letter().to)?;
        let answered =
            self.cases.laboratory.orders.new_answers(caller, new.form(before.as_ref()), before.as_ref(), new)?;
        let earlier = self.keep_replaced(&mut batch, &referral, before)?;
        let kept = earlier.iter().map(|save| &save.answered).chain([&answered]);
        conditions::put(&self.cases.store, &mut batch, &referral.id(), kept);
        let answered = Some(self.tagged("answers", referral.letter(), conditions::with_conditions_in_note(answered)));
        self.cases.audit.stage(&mut batch, caller, Action::Consultation, &referral.subject(), "screening answers")?;
        self.commit_shared(batch, &referral, &Shared { answered, ..self.shared(referral.id())? })
    }

    /// Tells the other hospital of this node's reactions, and of their corrections.
    pub(super) async fn share_reactions(&self, id: &ConsultationId) -> Result<()> {
        let cases = &self.cases;
        let Some(referral) = cases.book.referral(id)? else { return Ok(()) };
        if !self.carries_screening(&referral)? {
            return Ok(());
        }
        for side in Side::BOTH {
            if cases.config.is_own(referral.site(side)) {
                let news = self.reaction_news(&referral, side).await?;
                self.put_reports(&referral, news)?;
            }
        }
        Ok(())
    }

    async fn reaction_news(&self, referral: &Referral, side: Side) -> Result<Vec<Exposure>> {
        let (orders, site) = (&self.cases.laboratory.orders, referral.site(side));
        let (told, mut news) = (self.shared(referral.id())?.of_site(site), Vec::new());
        // The receiver says nothing about a patient whom it has not accepted.
        let is_caring =
            if side == Side::Sender { referral.is_open() } else { referral.newest(State::Accepted).is_some() };
        let is_caring = is_caring && self.clock.now().since(referral.letter().at) < OPEN_MS;
        if !is_caring && told.is_empty() {
            return Ok(news);
        }
        let (person, is_uncertain) = self.referred_person(referral, side)?;
        let mut records = orders.contrast_records(site, &person)?;
        records.retain(|it| it.exposure.dose.reaction.is_some());
        for old in told.iter().filter(|it| it.dose.reaction.is_some()) {
            // A record that a restore has lost is not withdrawn.
            let is_known = orders.contrast_record(&old.order)?.is_some_and(|it| it.exposure.changed >= old.changed);
            if is_known && records.iter().all(|it| it.exposure.order != old.order) {
                news.push(Exposure { dose: Dose::default(), ..old.clone() });
            }
        }
        let is_called_off = matches!(referral.state(), State::Cancelled | State::Declined);
        for record in &records {
            // The reaction may be why the booked examination was called off.
            let is_booked = record.booked.as_ref().is_some_and(|it| it.0 == referral.id());
            let new =
                Exposure { is_uncertain: is_uncertain || record.exposure.is_uncertain, ..record.exposure.clone() };
            let old = told.iter().find(|it| it.order == new.order);
            let is_news = match old {
                Some(old) if *old == new || old.changed > new.changed => false,
                Some(old) if old.dose == new.dose => true,
                None if !is_caring || (is_called_off && !is_booked) => false,
                _ => !new.is_uncertain && self.may_tell(referral, side, record, &person).await?,
            };
            news.extend(is_news.then_some(new));
        }
        Ok(news)
    }

    /// A reaction goes only where its examination's images could, so an opt-out keeps it here.
    async fn may_tell(
        &self,
        referral: &Referral,
        side: Side,
        record: &ContrastRecord,
        person: &PersonIds,
    ) -> Result<bool> {
        if self.cases.store.may_lack_restrictions() || record.study_uid.is_empty() {
            return Ok(false);
        }
        let (authoriser, site) = (&self.cases.holder.authoriser, referral.site(side));
        let mut claim = referral.letter().enclosure.claim(referral.letter(), site);
        // A signed form covers only the studies that the doctor chose.
        claim.has_signed_form = false;
        let evidence = authoriser.order_evidence(&record.study_uid, site, &person.certain, claim).await?;
        let doctor = referral.doctor_or_chief(side.other());
        Ok(authoriser.case_refusal(&evidence, &assertion(&doctor, Role::Physician)?)?.is_none())
    }

    fn put_reports(&self, referral: &Referral, news: Vec<Exposure>) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let Some(site) = news.first().map(|it| it.site.clone()) else { return Ok(()) };
        let before = self.shared(referral.id())?;
        let own = before.reports.iter().filter(|it| it.value.1.site == site);
        let (at, mut shared) = (own.map(|it| it.value.0.plus_ms(1)).fold(self.clock.now(), Ord::max), before.clone());
        for it in news {
            shared.merge(self.tagged("reaction", referral.letter(), (at, it)));
        }
        if shared == before || self.cases.book.referral(&referral.id())?.is_none() {
            return Ok(());
        }
        let (node, detail) =
            (Caller::operator(site, "referral", Role::Service), "sent contrast reactions with a referral");
        self.cases.audit.stage(&mut batch, &node, Action::Consultation, &referral.subject(), detail)?;
        self.commit_shared(batch, referral, &shared).map(drop)
    }

    /// Takes what the other site says, and what this node wrote itself and has lost. A message that has overtaken its
    /// referral is rejected, and therefore repeated.
    pub(super) fn take_screening(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        let (_updating, store) = (lock(&self.updating), &self.cases.store);
        let Ok(sent) = Shared::from_bytes(&message.body) else { return Ok(false) };
        let Some(referral) = self.cases.book.referral(&sent.referral)? else {
            let is_deleted = was_deleted(store, &Item::Referral(sent.referral), 0)?;
            return if is_deleted { store.submit(batch).map(|_| true) } else { Ok(false) };
        };
        if referral.side_of(&message.to).is_none_or(|it| *referral.site(it.other()) != message.from) {
            return Ok(false);
        }
        if referral.is_concealed() {
            return store.submit(batch).map(|_| true);
        }
        let (letter, mut shared) = (referral.letter(), self.shared(sent.referral)?);
        let answered = sent.answered.filter(|it| {
            it.value.site == letter.by.site
                && (it.value.site == message.from || self.is_authentic("answers", letter, it))
                && shared.answered.as_ref().is_none_or(|known| known.value.changed < it.value.changed)
        });
        if let Some(answered) = answered {
            let replaced = shared.answered.replace(answered);
            self.keep_replaced(&mut batch, &referral, replaced.map(|tagged| tagged.value))?;
        }
        for it in sent.reports {
            if it.value.1.site == message.from || self.is_authentic("reaction", letter, &it) {
                shared.merge(it);
            }
        }
        if shared.to_bytes().len() > Shared::BYTES_MAX {
            return Ok(false);
        }
        REFERRAL_SCREENINGS.put(store, &mut batch, &referral.id(), &shared);
        store.submit(batch).map(|_| true)
    }
}
