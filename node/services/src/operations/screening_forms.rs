//! Screening sheets and answers with all their fields, and the questions for a booking form.

use tessera_api::Result;
use tessera_api::internal::{
    ConditionAnswers, ConditionSheet, EnteredEgfr, PatientScreeningView, PlannedExamination, ScreeningAlert,
    ScreeningForm, ScreeningFormsApi, ScreeningListView, ScreeningQuestions, ScreeningSheetView,
};
use tessera_api::screening::{ScreenedPatient, ScreeningSearch};
use tessera_base::time::rfc3339;
use tessera_clinical::internal::{CONDITIONS, Conditions, Reply};
use tessera_clinical::precautions::{Answers, Question};
use tessera_policy::Demographics;
use tessera_site::features::orders::Answered;
use tessera_site::features::screening::Sheet;
use tessera_site::internal::{
    Alert, NewAnswers, Planned, PlannedReferral, booking_alert, booking_questions, conditions_of, contrast_of,
    save_order_answers, save_referral_answers,
};

use super::screening::order_id;
use super::{Operations, parse_field};

fn parsed_questions(names: &[String]) -> Result<Vec<Question>> {
    let mut questions = Vec::new();
    for name in names {
        questions.push(parse_field("unknown", name)?);
    }
    Ok(questions)
}

/// A stated answer overrules "unknown".
fn parsed_conditions(given: ConditionAnswers) -> Result<Conditions> {
    let unknown = parsed_questions(&given.unknown)?;
    let mut conditions = Conditions::from_iter(unknown.into_iter().map(|question| (question, Reply::Unknown)));
    for (question, stated) in CONDITIONS.into_iter().zip([given.metformin, given.hyperthyroidism, given.asthma]) {
        if let Some(applies) = stated {
            conditions.insert(question, if applies { Reply::Yes } else { Reply::No });
        }
    }
    Ok(conditions)
}

fn parsed(form: ScreeningForm) -> Result<NewAnswers> {
    let answers = Answers {
        severity: form.severity.map(|severity| parse_field("severity", &severity)).transpose()?,
        infection: form.infection,
        pregnancy: form.pregnancy,
        implants: form.implants,
        reaction: form.reaction,
        egfr: form.egfr,
        note: form.note,
        unknown: parsed_questions(&form.unknown)?.into_iter().collect(),
    };
    let conditions = form.conditions.map(parsed_conditions).transpose()?;
    Ok(NewAnswers { answers, conditions, known: form.version, is_from_booking: form.from_booking })
}

pub(super) fn conditions_shown(answered: &Answered) -> ConditionAnswers {
    let conditions = conditions_of(answered);
    let stated = |question: Question| match conditions.get(&question)? {
        Reply::Yes => Some(true),
        Reply::No => Some(false),
        Reply::Unknown => None,
    };
    let unknown = conditions.iter().filter(|(_, reply)| **reply == Reply::Unknown);
    ConditionAnswers {
        metformin: stated(Question::Metformin),
        hyperthyroidism: stated(Question::Hyperthyroidism),
        asthma: stated(Question::Asthma),
        unknown: unknown.map(|(question, _)| question.to_string()).collect(),
    }
}

fn condition_fields(questions: &[Question]) -> Vec<String> {
    questions.iter().filter(|question| CONDITIONS.contains(question)).map(ToString::to_string).collect()
}

impl ScreeningFormsApi for Operations {
    async fn search_screenings(&self, body: ScreeningSearch) -> Result<ScreeningListView> {
        let (sheets, truncated) = self.answer(self.site.screening().list(&self.caller(), &body.text).await)?;
        Ok(ScreeningListView { items: sheets.into_iter().map(|sheet| self.sheet_view(sheet)).collect(), truncated })
    }

    async fn patient_screening(&self, body: ScreenedPatient) -> Result<PatientScreeningView> {
        let screening = self.site.screening();
        let patient = self.screened(&body.patient)?;
        let history = self.answer(screening.history(&self.caller(), &patient).await)?;
        let waiting = self.answer(screening.waiting(&self.caller(), &patient).await)?;
        Ok(PatientScreeningView {
            history: history.into_iter().map(|exposure| self.contrast_record(exposure)).collect(),
            waiting: waiting.into_iter().map(|sheet| self.sheet_view(sheet)).collect(),
        })
    }

    async fn screening_questions(&self, body: PlannedExamination) -> Result<ScreeningQuestions> {
        let kind = parse_field("kind", body.kind.as_deref().unwrap_or("examination"))?;
        let to = body.to.map(|site| parse_field("to", &site)).transpose()?;
        let planned = Planned {
            examination: body.examination,
            patient: Demographics::read("", &body.sex, &body.birth_date),
            referral: to.map(|to| PlannedReferral { to, kind }),
        };
        // A number that is mistyped names nobody, and the form refuses it when it is sent.
        let patient = body.patient.and_then(|typed| self.screened(&typed).ok());
        let screening = self.site.screening();
        let questions = self.answer(booking_questions(&screening, &self.caller(), &planned))?;
        let alert = self.answer(booking_alert(&screening, &self.caller(), planned, patient, body.egfr).await)?;
        Ok(ScreeningQuestions {
            questions: questions.iter().map(ToString::to_string).collect(),
            alert: self.alert_shown(alert),
        })
    }

    async fn order_screening(&self, id: String) -> Result<ScreeningSheetView> {
        let order = order_id(&id)?;
        let sheet = self.answer(self.site.screening().of_order(&self.caller(), order).await)?;
        Ok(self.sheet_view(sheet))
    }

    async fn answer_order_screening(&self, id: String, body: ScreeningForm) -> Result<ScreeningSheetView> {
        let patient = body.patient.as_deref().map(|typed| self.screened(typed)).transpose()?;
        let order = order_id(&id)?;
        let new = parsed(body)?;
        self.answer(save_order_answers(&self.site.screening(), &self.caller(), order, patient.as_ref(), &new).await)?;
        self.order_screening(id).await
    }

    async fn referral_screening(&self, id: String) -> Result<ScreeningSheetView> {
        let sheet = self.answer(self.site.screening().of_referral(&self.caller(), &id).await)?;
        Ok(self.sheet_view(sheet))
    }

    async fn answer_referral_screening(&self, id: String, body: ScreeningForm) -> Result<ScreeningSheetView> {
        let new = parsed(body)?;
        self.answer(save_referral_answers(&self.site.screening(), &self.caller(), &id, &new).await)?;
        self.referral_screening(id).await
    }
}

impl Operations {
    fn sheet_view(&self, sheet: Sheet) -> ScreeningSheetView {
        let conditions = ConditionSheet {
            answered: sheet.answered.as_ref().map(conditions_shown),
            referred: sheet.referred.iter().map(conditions_shown).collect(),
            questions: condition_fields(&sheet.questions),
            gaps: condition_fields(&sheet.gaps),
        };
        let contrast = contrast_of(&sheet).to_string();
        let alert = self.alert_shown(Alert::of(&sheet));
        ScreeningSheetView { sheet: self.screening_sheet(sheet), contrast, conditions, alert }
    }

    pub(super) fn alert_shown(&self, alert: Alert) -> ScreeningAlert {
        ScreeningAlert {
            warnings: alert.warnings.iter().map(ToString::to_string).collect(),
            dangers: alert.dangers().iter().map(ToString::to_string).collect(),
            result: alert.result.map(|result| self.lab_result(result)),
            entered_egfr: alert.entered_egfr.map(|(value, saved)| EnteredEgfr { value, time: rfc3339(saved.0) }),
        }
    }
}
