//! Keeps a report new for the doctors who have to see it, until each has read it.
//!
//! For the rest of the requesting site it is new until anybody there has read it.

use std::collections::BTreeMap;

use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_policy::Role;

use super::book::{Record, expert_key};
use crate::catalogue::renditions::pdf_uid;
use crate::features::consultation::wire::Event;
use crate::features::consultation::{Alert, Case, CaseState, CaseWriter, Cases, report_uids};
use crate::store::tables;
use crate::{Caller, Result};

/// By a user's name in lower case: what they have not seen, and since when.
pub(crate) type Unread = BTreeMap<(String, Alert), UnixMillis>;

/// What reading the report itself answers, on whatever page.
const OF_REPORT: [Alert; 2] = [Alert::Report, Alert::Corrected];

tables! {
    /// Case: the news of its report that its requester or its responsible doctor has not seen.
    pub(crate) UNREAD_REPORTS: Table<ConsultationId, Unread> {
        number: 870, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Impersonal, deletion: With(|id: &ConsultationId| [id]),
    }
}

impl Case {
    /// What the caller has to see in person.
    pub(crate) fn unread_by(&self, caller: &Caller) -> Vec<Alert> {
        let (_, user) = expert_key(&caller.site, &caller.user);
        let own = self.record.unread.keys().filter(|(reader, _)| *reader == user && self.is_requested_by(caller));
        own.map(|(_, alert)| *alert).collect()
    }

    pub(crate) fn has_new_report_for(&self, caller: &Caller) -> bool {
        self.is_requested_by(caller) && self.news_for(caller).iter().any(|alert| OF_REPORT.contains(alert))
    }

    /// Whether its newest reply is among these filed reports. An opinion or a late reply is never filed.
    fn is_answered_by(&self, sops: &[String]) -> bool {
        let newest = self.state.reports.iter().rfind(|report| report.signer.is_some() || report.version.is_none());
        let Some(version) = newest.and_then(|report| report.version) else { return false };
        let (_, text) = report_uids(self.id(), version);
        sops.contains(&text) || sops.contains(&pdf_uid(&text))
    }
}

impl Record {
    /// The node's operator and a program answer for everybody.
    pub(crate) fn mark_seen(&mut self, caller: &Caller, is_seen: impl Fn(Alert) -> bool) {
        let (_, user) = expert_key(&caller.site, &caller.user);
        let is_for_all = !caller.is_confined || caller.role == Role::Service;
        self.news.retain(|alert, _| !is_seen(*alert));
        self.unread.retain(|(reader, alert), _| !(is_seen(*alert) && (is_for_all || *reader == user)));
    }
}

impl CaseWriter {
    /// Addresses an own case's news, if it is about a report. A failure to find the doctors must not hold that up.
    pub(super) fn address_report(&self, record: &mut Record, state: &CaseState, news: Alert) {
        if !record.is_own || !(OF_REPORT.contains(&news) || news == Alert::ReportWithdrawn) {
            return;
        }
        match self.report_readers(state) {
            Ok(users) => record.unread.extend(users.into_iter().map(|user| ((user, news), self.clock.now()))),
            Err(error) => tracing::warn!(%error, "failed to find the doctors who have to see a report"),
        }
    }

    /// Under hosting, the requester only lends a name.
    fn report_readers(&self, state: &CaseState) -> Result<Vec<String>> {
        let requester = state.request.hosting.is_none().then(|| state.request.requester.user.to_lowercase());
        let responsible = self.doctors.of_case(state)?.map(|doctor| doctor.user);
        let mut users = Vec::new();
        for user in requester.into_iter().chain(responsible) {
            if self.doctors.has_account(state.owner(), &user)? {
                users.push(user);
            }
        }
        Ok(users)
    }
}

impl Cases {
    /// Notes that the caller was shown these reports of a study outside its cases.
    pub(crate) async fn note_reports_read(&self, caller: &Caller, study: &str, sops: &[String]) -> Result<()> {
        let is_read = |case: &Case| case.has_new_report_for(caller) && case.is_answered_by(sops);
        for found in self.book.with_study(study)?.into_iter().filter(|case| is_read(case)) {
            let id = found.id().to_string();
            let noting = self.change(caller, &id, "seen", |case, change| {
                // A correction may have arrived meanwhile.
                if !is_read(case) {
                    return Ok(None);
                }
                change.record.mark_seen(caller, |alert| OF_REPORT.contains(&alert));
                Ok(self.unreceived(caller, case).map(Event::Received))
            });
            noting.await?;
        }
        Ok(())
    }
}
