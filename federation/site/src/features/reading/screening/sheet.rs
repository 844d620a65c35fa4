//! Gathers what is known about one request, and applies the screening rules to it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use tessera_clinical::consultation::Urgency;
use tessera_clinical::internal::{CONDITIONS, ContrastUse, Evidence, Kidney};
use tessera_clinical::precautions::{Facts, Question, Warning};
use tessera_consensus::SiteId;
use tessera_policy::{Demographics, Identifier};

use super::Screening;
use super::request::Request;
use crate::features::consultation::referrals::wire::{Event, Kind, Referral};
use crate::features::consultation::referrals::{Referred, Side, State};
use crate::features::laboratory::LabResult;
use crate::features::orders::authorship::{Author, Layers};
use crate::features::orders::{Answered, Exposure, Order, OrderId, OrderState, PersonIds};
use crate::{Caller, DAY_MS, Result};

/// A referral that nobody has closed says nothing about an order that is placed this much later.
const REFERRED_MS: u64 = 120 * DAY_MS;

/// The screening of an order or a referral.
#[non_exhaustive]
pub struct Sheet {
    pub id: [u8; 16],
    pub patient: Identifier,
    pub details: Demographics,
    pub examination: String,
    pub date: String,
    pub urgency: Urgency,
    /// An order's accession number and state.
    pub order: Option<(String, OrderState)>,
    pub may_answer: bool,
    /// The referral cannot carry answers or reactions before protocol 4.
    pub awaits_upgrade: bool,
    pub answered: Option<Answered>,
    /// The answers of an order's referrals, newest first. The first counts until the order has its own.
    pub referred: Vec<Answered>,
    pub given: Option<Exposure>,
    pub history: Vec<Exposure>,
    /// The newest day's results, and the last bad one before them.
    pub kidney: Vec<LabResult>,
    pub questions: Vec<Question>,
    pub gaps: Vec<Question>,
    pub warnings: Vec<Warning>,
    contrast: ContrastUse,
    /// The bad one among the kidney results.
    pub(super) quoted_result: Option<LabResult>,
}

pub fn contrast_of(sheet: &Sheet) -> ContrastUse {
    sheet.contrast
}

impl Sheet {
    /// Leaves the answers, the warnings and the desk's own note.
    fn remove_clinical_notes(&mut self, layers: &Layers) {
        if let Some(answered) = &mut self.answered {
            answered.answers.note = layers.desk_note();
        }
        self.referred.iter_mut().for_each(|referred| referred.answers.note.clear());
        self.history.iter_mut().chain(&mut self.given).for_each(|exposure| exposure.dose.note.clear());
        self.kidney.clear();
        self.quoted_result = None;
    }
}

/// The answers of the referrals with which an order's patient came, newest first.
fn brought_answers(order: &Order, referrals: &[Referred]) -> Vec<Answered> {
    let brought = referrals.iter().filter(|Referred { referral, is_uncertain, .. }| {
        let was_open = referral.is_open() || referral.changed() > order.placed;
        let is_recent = order.placed.since(referral.letter().at) < REFERRED_MS;
        !*is_uncertain && referral.letter().to == order.site && was_open && is_recent
    });
    let mut referred = Vec::from_iter(brought.filter_map(|brought| brought.answered.clone()));
    referred.sort_by_key(|answered| Reverse(answered.changed));
    referred
}

impl Screening {
    /// An order's person, and the answers of their referrals.
    pub(super) fn referred_answers(&self, order: &Order) -> Result<(PersonIds, Vec<Answered>)> {
        let mut person = self.orders.person_ids([&order.patient])?;
        let referrals = self.referrals.screenings_of(&order.site, &mut person)?;
        Ok((person, brought_answers(order, &referrals)))
    }

    /// A person's contrast history, and the referrals that add to it.
    pub(super) fn exposures(&self, site: &SiteId, person: &mut PersonIds) -> Result<(Vec<Exposure>, Vec<Referred>)> {
        let referred = self.referrals.screenings_of(site, person)?;
        let mut all = Vec::from_iter(self.orders.contrast_records(site, person)?.into_iter().map(|it| it.exposure));
        for referral in &referred {
            for it in &referral.reactions {
                // A referral has this site's newest version only after a restore.
                let own = if it.site == *site { self.orders.contrast_record(&it.order)? } else { None };
                if own.is_none_or(|own| own.exposure.changed < it.changed) {
                    all.push(Exposure { is_uncertain: it.is_uncertain || referral.is_uncertain, ..it.clone() });
                }
            }
        }
        let mut seen = BTreeSet::new();
        all.sort_by_key(|it| (Reverse((it.recorded, it.changed)), it.is_uncertain));
        all.retain(|it| seen.insert((it.site.clone(), it.order)));
        Ok((all, referred))
    }

    fn judged(
        &self,
        mut sheet: Sheet,
        mut facts: Facts,
        kidney: Kidney,
        layers: &Layers,
        is_waiting: bool,
    ) -> Result<Sheet> {
        let (today, settings) = (self.orders.standards.today()?, self.orders.standards.settings()?);
        let answered = sheet.answered.as_ref().or(sheet.referred.first());
        let days = layers.oldest().filter(|_| is_waiting).map_or(0, |at| today.since(settings.value.day_at(at.0)));
        let mut form = answered.map(Answered::form).unwrap_or_default();
        facts.examination.clone_from(&sheet.examination);
        facts.is_routine = sheet.urgency == Urgency::Routine;
        let reactions = sheet.history.iter().filter(|it| it.dose.reaction.is_some() && it.order != sheet.id);
        let first_known = reactions.map(|it| it.changed).min();
        facts.has_recorded_reaction = first_known.is_some();
        let asked = layers.entered(Question::Reaction);
        facts.is_reaction_newer = first_known.zip(asked).is_some_and(|(known, asked)| known > asked);
        if facts.is_reaction_newer && is_waiting && sheet.order.is_some() {
            // The denial was true when it was made, and the question is open again.
            form.answers.reaction = form.answers.reaction.filter(|it| *it);
        }
        facts.referred = sheet.referred.iter().map(|it| it.answers.clone()).collect();
        facts.answered_days_ago = u64::try_from(days).unwrap_or(0);
        let referred = sheet.referred.iter().map(|referred| referred.conditions.clone()).collect();
        let mut evidence = Evidence { facts, kidney, referred };
        sheet.warnings = evidence.warnings(&form);
        if sheet.order.is_none() {
            // Laboratory results do not go with a referral, so they fill no gap in it.
            evidence.kidney = Kidney::default();
        }
        sheet.questions = evidence.questions();
        sheet.gaps = evidence.gaps(&form);
        Ok(sheet)
    }

    pub(super) fn order_sheet(&self, caller: &Caller, id: OrderId, order: &Order) -> Result<Sheet> {
        let (site, details, mut person) = (&order.site, &order.details, self.orders.person_ids([&order.patient])?);
        let (history, referrals) = self.exposures(site, &mut person)?;
        let referred = brought_answers(order, &referrals);
        let layers = self.orders.layers_of(order, &person, referred.first())?;
        let (code, text) = (details.procedure_code.as_str(), details.procedure_text.as_str());
        let name = if text.is_empty() { code } else { text };
        let request = Request { name, other_name: code, modality: &details.modality, may_name_department: false };
        let involved = self.examination(site, &request)?;
        let contrast = involved.contrast;
        let facts = self.facts(involved, &details.patient.demographics())?;
        let function = self.kidney_function(site, &order.patient, &facts)?;
        let given = self.orders.contrast_record(&id)?.filter(|it| !it.patients.is_empty()).map(|it| {
            let is_uncertain = it.patients.iter().any(|id| *id != order.patient && !person.certain.contains(id));
            Exposure { is_uncertain, ..it.exposure }
        });
        let sheet = Sheet {
            id,
            patient: order.patient.clone(),
            details: details.patient.demographics(),
            examination: name.into(),
            date: details.scheduled_date.clone(),
            urgency: order.urgency(),
            order: Some((details.accession.clone(), order.state)),
            may_answer: true,
            awaits_upgrade: false,
            answered: layers.combined(),
            referred,
            given,
            history,
            kidney: function.results,
            questions: Vec::new(),
            gaps: Vec::new(),
            warnings: Vec::new(),
            contrast,
            quoted_result: function.quoted,
        };
        let mut sheet = self.judged(sheet, facts, function.kidney, &layers, order.state == OrderState::Scheduled)?;
        if Author::of(caller) == Author::Desk {
            sheet.remove_clinical_notes(&layers);
        }
        Ok(sheet)
    }

    pub(super) fn referral_sheet(&self, referral: &Referral, side: Side, answered: Option<Answered>) -> Result<Sheet> {
        let (site, letter) = (referral.site(side), referral.letter());
        let (patient, (mut person, is_uncertain)) =
            (&letter.enclosure.patient, self.referrals.referred_person(referral, side)?);
        // The receiver may have chosen the examination, and either side may have moved it.
        let catalogue = self.orders.standards.catalogue()?;
        let booked = referral.booking_request().and_then(|it| catalogue.value.item(&it.item));
        let examination = booked.map_or(&letter.wanted, |it| &it.name).clone();
        let date = match referral.newest(State::Accepted).map(|it| &it.event) {
            Some(Event::Accepted { date, .. }) => date.clone(),
            _ => referral.booking().appointment.map_or_else(|| letter.date.clone(), |it| it.request.slot.day.compact()),
        };
        let may_name_department = letter.kind != Kind::Examination;
        let request = Request { name: &examination, other_name: &letter.wanted, modality: "", may_name_department };
        let involved = self.examination(site, &request)?;
        let contrast = involved.contrast;
        let facts = self.facts(involved, &patient.details)?;
        let function = self.kidney_function(site, &patient.id, &facts)?;
        let mut history = self.exposures(site, &mut person)?.0;
        history.iter_mut().for_each(|it| it.is_uncertain |= is_uncertain);
        let layers = Layers::of_referral(answered.clone());
        let awaits_upgrade = !self.referrals.carries_screening(referral)?;
        let sheet = Sheet {
            id: *referral.id().as_bytes(),
            patient: patient.id.clone(),
            details: patient.details.clone(),
            examination,
            date,
            urgency: letter.urgency,
            order: None,
            may_answer: side == Side::Sender && referral.is_open() && !awaits_upgrade,
            awaits_upgrade,
            answered,
            referred: Vec::new(),
            given: None,
            history,
            kidney: function.results,
            questions: Vec::new(),
            gaps: Vec::new(),
            warnings: Vec::new(),
            contrast,
            quoted_result: function.quoted,
        };
        let mut sheet = self.judged(sheet, facts, function.kidney, &layers, referral.is_open())?;
        if !self.orders.input.config.is_own(referral.site(Side::Sender)) {
            // Only the sender's node knows whether these were answered. The receiver's order asks them again.
            sheet.gaps.retain(|question| !CONDITIONS.contains(question));
        }
        Ok(sheet)
    }
}
