//! A patient's request for an expert's reading. It discloses nothing: a clinician opens the consultation, or declines.

use serde::{Deserialize, Serialize};

use super::desk::checked_note;
use super::{Desk, FilmError, Link, Links, Portal, Visit};
use crate::catalogue::StudyRecord;
use crate::features::audit::Concerning;
use crate::store::{Ordered, OwnStudy, tables};
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, SiteError, lock, message};

static UNANSWERED: Ordered<ReadingRequest> = Ordered {
    name: "unanswered",
    terms: |it| Vec::from_iter(it.answer.is_none().then(Vec::new)),
    position: |it| it.requested_ms,
};

tables! {
    /// Study UID: its patient's newest request for an expert's reading, for a year or while it waits.
    READING_REQUESTS: Table<str, ReadingRequest> {
        number: Prefix::ReadingRequests, scope: Node, key: By(text), format: Frozen, indexes: [UNANSWERED],
        owner: Study, restore: Backup, correction: Checked, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

/// Counted from the request. One that still waits is kept.
const KEPT_MS: u64 = 365 * DAY_MS;

/// A study's newest request. It is stored as postcard, and counts while its credential opens the study.
#[derive(Clone, Serialize, Deserialize)]
pub struct ReadingRequest {
    pub study: String,
    link: String,
    pub question: String,
    pub requested_ms: u64,
    pub answer: Option<ReadingAnswer>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadingAnswer {
    /// With the ID of the consultation.
    Confirmed(String),
    /// With the reason, which the patient reads.
    Declined(String),
}

fn required_line(field: &'static str, text: &str) -> Result<String> {
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    Ok(checked_note(field, Some(line))?.ok_or_else(|| FilmError::invalid(field, "write a few words"))?)
}

impl Links {
    fn request_of(&self, study: &str) -> Result<Option<ReadingRequest>> {
        READING_REQUESTS.get(&self.store, study)
    }

    /// The film of a request that waits for an answer.
    fn awaiting(&self, request: &ReadingRequest) -> Result<Option<Link>> {
        if request.answer.is_some() {
            return Ok(None);
        }
        match self.in_force(&request.link).and_then(|archive| self.narrowed(archive, &request.study)) {
            Err(SiteError::Film(_)) => Ok(None),
            film => film.map(Some),
        }
    }

    fn waiting_for(&self, caller: &Caller) -> Result<Vec<(ReadingRequest, StudyRecord)>> {
        let mut waiting = Vec::new();
        for found in READING_REQUESTS.ordered(&self.store, &UNANSWERED, vec![Vec::new()], None)? {
            let (_, request) = found?;
            if let Some(film) = self.awaiting(&request)?.filter(|it| caller.may_see(it.site.as_str())) {
                waiting.extend(self.study(&film.subject)?.map(|study| (request, study)));
            }
        }
        Ok(waiting)
    }

    pub(super) fn delete_outdated_requests(&self) -> Result<()> {
        let now_ms = self.clock.lower_bound().0;
        let is_outdated = |it: &ReadingRequest| {
            self.is_gone(&it.study).unwrap_or(false)
                || (it.requested_ms + KEPT_MS < now_ms && matches!(self.awaiting(it), Ok(None)))
        };
        for request in READING_REQUESTS.select(&self.store, is_outdated)? {
            let _changing = lock(&self.changing);
            if self.request_of(&request.study)?.as_ref().is_some_and(is_outdated) {
                READING_REQUESTS.remove(&self.store, &request.study)?;
            }
        }
        Ok(())
    }
}

impl Visit {
    fn study_to_request(&self) -> Result<&str> {
        self.require_patient()?;
        Ok(self.archived_study().ok_or(FilmError::Forbidden)?)
    }
}

impl Portal {
    /// Only the credential that made a request sees it.
    pub fn reading_request(&self, visit: &Visit) -> Result<Option<ReadingRequest>> {
        Ok(self.links.request_of(visit.study_to_request()?)?.filter(|it| it.link == visit.link.id))
    }

    /// It replaces the study's earlier request.
    pub async fn request_reading(&self, visit: &Visit, question: &str) -> Result<ReadingRequest> {
        let (study, question) = (visit.study_to_request()?.to_owned(), required_line("question", question)?);
        self.admit_costly(&visit.link.id)?;
        let (link, requested_ms) = (visit.link.id.clone(), self.links.now_ms());
        let request = ReadingRequest { study, link, question, requested_ms, answer: None };
        let mut batch = self.links.audited(&visit.caller(), &visit.link, "the patient asked for a reading")?;
        let ticket = {
            let _changing = lock(&self.links.changing);
            READING_REQUESTS.put(&self.links.store, &mut batch, &request.study, &request);
            self.links.store.submit(batch)?
        };
        self.links.audit.durable(ticket).await?;
        Ok(request)
    }
}

impl Desk {
    /// The requests that wait for the caller's site, oldest first.
    pub async fn reading_requests(&self, caller: &Caller) -> Result<Vec<(ReadingRequest, StudyRecord)>> {
        let (links, asking) = (self.links.clone(), caller.clone());
        let waiting = self.links.runtime.offload(move || links.waiting_for(&asking)).await?;
        let shown = waiting.iter().map(|(it, _)| Concerning::Study(it.study.clone())).collect();
        self.links.audit.record_listed(caller, "reading requests", shown).await?;
        Ok(waiting)
    }

    pub async fn answer_reading_request(&self, caller: &Caller, study: &str, answer: ReadingAnswer) -> Result<()> {
        let ticket = {
            let _changing = lock(&self.links.changing);
            let request = self.links.request_of(study)?.ok_or(FilmError::NoRequest)?;
            let film = self.links.awaiting(&request)?.filter(|it| caller.may_see(it.site.as_str()));
            let (film, (answer, detail)) = (film.ok_or(FilmError::NoRequest)?, self.checked_answer(study, answer)?);
            let answered = ReadingRequest { answer: Some(answer), ..request };
            let mut batch = self.links.audited(caller, &film, &detail)?;
            READING_REQUESTS.put(&self.links.store, &mut batch, study, &answered);
            self.links.store.submit(batch)?
        };
        self.links.audit.durable(ticket).await
    }

    /// With its text for the audit trail.
    fn checked_answer(&self, study: &str, answer: ReadingAnswer) -> Result<(ReadingAnswer, Message)> {
        match answer {
            ReadingAnswer::Declined(reason) => {
                let reason = required_line("reason", &reason)?;
                let detail = message!("declined the patient's request: {reason}");
                Ok((ReadingAnswer::Declined(reason), detail))
            }
            ReadingAnswer::Confirmed(id) => {
                if !self.cases.with_study(study)?.iter().any(|it| it.is_own() && it.id().to_string() == id) {
                    return Err(FilmError::invalid("case", "request a consultation on this study first").into());
                }
                let detail = message!("confirmed the patient's request with {id}");
                Ok((ReadingAnswer::Confirmed(id), detail))
            }
        }
    }
}
