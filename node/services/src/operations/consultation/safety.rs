//! Checks a report before its submission, and answers a locked console's alarm.

use tessera_api::Result;
use tessera_api::consultation::ReportWarning;
use tessera_api::safety::{AlarmState, AlarmTicket, ReportCheck, SafetyApi};

use super::super::Operations;

impl SafetyApi for Operations {
    fn check_report(&self, id: String, body: ReportCheck) -> Result<Vec<ReportWarning>> {
        let found = self.consultations().check_report(&self.caller(), &id, &body.text.into(), body.viewed);
        let warnings = self.answer(found)?.into_iter();
        Ok(warnings
            .map(|it| ReportWarning { kind: it.kind.into(), message: it.message, message_zh: it.message_zh })
            .collect())
    }

    fn alarm_ticket(&self) -> Result<AlarmTicket> {
        Ok(AlarmTicket { ticket: self.consultations().alarm_ticket(&self.caller()) })
    }

    fn alarm_state(&self, body: AlarmTicket) -> Result<AlarmState> {
        let waiting = self.answer(self.consultations().emergencies(&body.ticket))?;
        Ok(AlarmState {
            emergencies: waiting.to_read as u32,
            unanswered: waiting.unanswered as u32,
            findings: self.answer(self.consultations().alarm(&body.ticket))?.map(|it| it as u32),
        })
    }
}
