//! The pages of referrals.

use std::cmp::Reverse;

use tessera_api::Result;
use tessera_api::consultation::ConsultedStudy;
use tessera_api::internal::ReferralRow;
use tessera_api::referrals::{
    NewReferral, PatientReferral, PendingReferrals, ReferralAction, ReferralApi, ReferralAppointment, ReferralFigures,
    ReferralForm, ReferralList, ReferralSearch, ReferralStatistics, ReferralStep, ReferralSubject, ReferralSummary,
};
use tessera_base::time::rfc3339;
use tessera_clinical::consultation::Urgency;
use tessera_site::features::consultation::referrals::appointments::Stage;
use tessera_site::features::consultation::referrals::appointments::wire::Booking;
use tessera_site::features::consultation::referrals::wire::{Entry, Event, Referral};
use tessera_site::features::consultation::referrals::{self as site, NewEnclosure, Side, State, Step};
use tessera_site::features::messages::Failure;
use tessera_site::internal::{note_referral_read, referral_gist, referral_waits_for};

use super::super::patient_details::details_shown;
use super::super::{InvalidField, Operations, parse_field};
use super::appointments::{news_shown, slot_shown, slot_state};

fn enclosure(patient: String, agreement: &str, studies: Vec<String>) -> Result<NewEnclosure> {
    let agreement = if agreement.is_empty() { None } else { Some(parse_field("agreement", agreement)?) };
    Ok(NewEnclosure { patient, agreement, studies })
}

pub(super) fn letter_of(body: NewReferral) -> Result<site::NewReferral> {
    Ok(site::NewReferral {
        to: parse_field("to", &body.to)?,
        kind: parse_field("kind", &body.kind)?,
        urgency: if body.urgency.is_empty() { Urgency::Routine } else { parse_field("urgency", &body.urgency)? },
        wanted: body.wanted,
        reason: body.reason,
        date: body.date,
        phone: body.phone,
        enclosure: enclosure(body.patient, &body.agreement, body.studies)?,
        consultation: body.consultation,
    })
}

fn step_of(it: ReferralAction) -> Result<Step> {
    Ok(match it.action.as_str() {
        "accept" => Step::Accept { date: it.date, time: it.time, place: it.place },
        "decline" => Step::Decline { reason: it.reason },
        "cancel" => Step::Cancel { reason: it.reason },
        "complete" => {
            let enclosure = enclosure(it.patient, &it.agreement, it.studies)?;
            Step::Complete { result: it.result, advice: it.advice, enclosure }
        }
        "seen" => Step::Seen,
        _ => return Err(InvalidField::new("action", "a referral has no such step").into()),
    })
}

fn appointment(entry: &Entry) -> Option<ReferralAppointment> {
    match entry.event.clone() {
        Event::Accepted { date, time, place } => Some(ReferralAppointment { date, time, place }),
        Event::Booking(Booking::Confirmed(_, it)) => Some(slot_shown(&it.request.slot, &it.place)),
        _ => None,
    }
}

/// A slot that was released or missed is no appointment any more.
fn present_appointment(it: &Referral) -> Option<ReferralAppointment> {
    let entry = it.newest(State::Accepted).filter(|_| it.is_open())?;
    let is_over = matches!((&entry.event, it.booking().stage), (Event::Booking(_), Stage::Unbooked | Stage::Missed));
    appointment(entry).filter(|_| !is_over)
}

impl Operations {
    fn referral_side(&self, it: &Referral) -> Side {
        if *it.site(Side::Sender) == self.caller().site { Side::Sender } else { Side::Receiver }
    }

    /// It blocks.
    pub(crate) fn referral_rows(&self, referrals: &[Referral]) -> Result<Vec<ReferralRow>> {
        let undelivered = self.answer(self.site.exchange.referrals.undelivered())?;
        let row = |referral: &Referral| {
            let gist = self.answer(referral_gist(&self.site, &self.caller(), referral))?;
            let summary = self.referral_summary(referral, undelivered.get(&referral.id()));
            let completed = referral.newest(State::Completed).map(|entry| rfc3339(entry.at.0));
            Ok(ReferralRow { summary, findings: gist.map(Into::into), completed })
        };
        referrals.iter().map(row).collect()
    }

    pub(crate) fn referral_summary(&self, it: &Referral, undelivered: Option<&Failure>) -> ReferralSummary {
        let (letter, patient, side) = (it.letter(), &it.letter().enclosure.patient, self.referral_side(it));
        let (is_shown, nobody) = (!it.is_concealed_from(side), tessera_policy::Demographics::default());
        ReferralSummary {
            id: letter.id.to_string(),
            outgoing: side == Side::Sender,
            state: it.state().into(),
            kind: letter.kind.into(),
            urgency: letter.urgency.into(),
            patient: if is_shown {
                patient.numbers.first().unwrap_or(&patient.id).reveal_command_form()
            } else {
                "***".into()
            },
            person: details_shown(if is_shown { &patient.details } else { &nobody }),
            by: self.participant(&letter.by),
            to: letter.to.to_string(),
            to_name: self.site_name(&letter.to),
            wanted: if is_shown { letter.wanted.clone() } else { String::new() },
            sent: rfc3339(letter.at.0),
            date: letter.date.clone(),
            appointment: present_appointment(it),
            slot: slot_state(it),
            news: it.study_news().into_iter().filter(|_| side == Side::Sender).map(news_shown).collect(),
            needs_attention: it.needs_attention(side)
                && referral_waits_for(&self.site, &self.caller(), it).unwrap_or(true),
            in_doubt: Side::BOTH.into_iter().any(|side| it.listing(side).is_in_doubt),
            withdrawn: (it.withdrawn(Side::Sender) + it.withdrawn(Side::Receiver)) as u32,
            undelivered: undelivered.map(|failure| (*failure).into()),
        }
    }

    fn referral_step(&self, it: &Entry) -> Option<ReferralStep> {
        let (text, advice) = match it.event.clone() {
            Event::Declined { reason } | Event::Cancelled { reason } => (reason, String::new()),
            Event::Completed { result, advice, .. } => (result, advice),
            Event::Accepted { .. } | Event::Seen | Event::Booking(_) | Event::OptOutUnchecked => Default::default(),
        };
        let (time, by) = (rfc3339(it.at.0), self.participant(&it.by));
        Some(ReferralStep { state: it.event.state()?.into(), time, by, appointment: appointment(it), text, advice })
    }

    pub(super) fn referral_shown(&self, it: &Referral) -> Result<PatientReferral> {
        let (caller, side, mut studies) = (self.caller(), self.referral_side(it), Vec::new());
        let concealed = self.answer(it.is_concealed_from(side).then(|| it.concealed()).transpose())?;
        let it = concealed.as_ref().unwrap_or(it);
        for holder in Side::BOTH {
            for study in &it.listing(holder).studies {
                studies.push(self.consulted_study(&caller, study, holder == Side::Sender)?);
            }
        }
        let mut entries = Vec::from_iter(it.all_entries());
        entries.sort_by_key(|entry| Reverse(entry.at));
        let undelivered = self.answer(self.site.exchange.referrals.undelivered())?;
        Ok(PatientReferral {
            summary: self.referral_summary(it, undelivered.get(&it.id())),
            booking: self.booking_shown(it, side)?,
            reason: it.letter().reason.clone(),
            phone: it.letter().phone.clone(),
            consultation: it.letter().consultation.map(|id| id.to_string()),
            studies,
            result_agreement: it.enclosure(Side::Receiver).map(|it| it.agreement.into()),
            may_fetch: it.is_sharing(side.other(), self.site.base.clock.now()),
            steps: entries.into_iter().filter_map(|entry| self.referral_step(entry)).collect(),
            concealed: concealed.is_some(),
            opt_out_unchecked: it.is_opt_out_unchecked(),
            known: it.steps_for(side),
            actions: it.steps_open_to(side).into_iter().map(String::from).collect(),
        })
    }
}

impl ReferralApi for Operations {
    async fn referral_form(&self, body: ReferralSubject) -> Result<ReferralForm> {
        let (caller, service) = (self.caller(), &self.site.exchange.referrals);
        let typed = match &body.consultation {
            Some(case) => self.answer(service.patient_of_case(&caller, case))?.1.reveal_command_form(),
            None => body.patient,
        };
        let (patient, studies) = self.answer(service.prepare(&caller, &typed, body.referral.as_deref()).await)?;
        let studies: Result<Vec<ConsultedStudy>> =
            studies.iter().map(|it| self.consulted_study(&caller, it, false)).collect();
        let partners = self.answer(self.consultations().partners(&caller.site))?;
        Ok(ReferralForm {
            patient: patient.id.reveal_command_form(),
            person: details_shown(&patient.details),
            studies: studies?,
            hospitals: partners.iter().map(ToString::to_string).collect(),
        })
    }

    async fn refer_patient(&self, body: NewReferral) -> Result<PatientReferral> {
        let new = letter_of(body)?;
        self.referral_shown(&self.answer(self.site.exchange.referrals.refer(&self.caller(), new).await)?)
    }

    async fn search_referrals(&self, body: ReferralSearch) -> Result<ReferralList> {
        let service = &self.site.exchange.referrals;
        let (found, truncated) = self.answer(service.list(&self.caller(), &body.patient).await)?;
        let undelivered = self.answer(service.undelivered())?;
        let items = found.iter().map(|it| self.referral_summary(it, undelivered.get(&it.id()))).collect();
        Ok(ReferralList { items, truncated })
    }

    fn pending_referrals(&self) -> Result<PendingReferrals> {
        Ok(PendingReferrals { count: self.answer(self.site.exchange.referrals.pending(&self.caller()))? as u32 })
    }

    fn referral_statistics(&self) -> Result<ReferralStatistics> {
        let figures = self.answer(self.site.exchange.referrals.figures(&self.caller()))?;
        let rows = figures.into_iter().rev().map(|(flow, counts)| ReferralFigures {
            month: format!("{:04}-{:02}", flow.month / 100, flow.month % 100),
            from: flow.from.to_string(),
            from_name: self.site_name(&flow.from),
            to: flow.to.to_string(),
            to_name: self.site_name(&flow.to),
            kind: flow.kind.into(),
            waiting: counts.waiting,
            accepted: counts.accepted,
            completed: counts.completed,
            declined: counts.declined,
            cancelled: counts.cancelled,
        });
        Ok(ReferralStatistics { rows: rows.collect() })
    }

    async fn patient_referral(&self, id: String) -> Result<PatientReferral> {
        self.referral_shown(&self.answer(self.site.exchange.referrals.read(&self.caller(), &id).await)?)
    }

    async fn act_on_referral(&self, id: String, body: ReferralAction) -> Result<PatientReferral> {
        if body.action == "read" {
            return self
                .referral_shown(&self.answer(note_referral_read(&self.site, &self.caller(), &id, body.known).await)?);
        }
        let (known, step) = (body.known, step_of(body)?);
        self.referral_shown(&self.answer(self.site.exchange.referrals.act(&self.caller(), &id, step, known).await)?)
    }
}
