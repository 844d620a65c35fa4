//! Records what clinicians did with cards as decisions. Only a failure that a retry can cure fails the batch.

use axum::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use tessera_api::recognition::{NewDecision, RepeatReason};

use super::admission::Client;
use super::cards::REASON_SYSTEM;
use super::fhir::text;
use super::{Result, malformed};
use crate::http::problem::Problem;

const ENTRIES_MAX: usize = 100;
const NOTE_CHARS_MAX: usize = 500;

#[derive(Deserialize)]
pub struct Batch {
    feedback: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    card: String,
    outcome: Outcome,
    accepted_suggestions: Option<Vec<Suggestion>>,
    #[serde(default)]
    override_reason: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Accepted,
    Overridden,
}

#[derive(Deserialize)]
struct Suggestion {
    id: String,
}

pub fn not_stored() -> Problem {
    let message = "the feedback could not be stored; send it again later, and entries already stored will count once";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "cds.feedback_not_stored", message)
}

/// The 32 hexadecimal digits of a UUID.
fn digits(uuid: &str) -> Option<String> {
    let digits = uuid.trim().trim_start_matches("urn:uuid:").replace('-', "").to_ascii_lowercase();
    hex::decode_to_slice(&digits, &mut [0; 16]).is_ok().then_some(digits)
}

/// A HIS may offer reasons of its own. They have no code here, and are kept in the note.
fn repeat(given: &Value, reasons: &[RepeatReason]) -> NewDecision {
    let coding = &given["reason"];
    let code = text(&coding["code"]);
    let is_ours = text(&coding["system"]).is_none_or(|system| system == REASON_SYSTEM);
    let reason = reasons.iter().find(|reason| is_ours && Some(reason.code.as_str()) == code);
    let foreign = text(&coding["display"]).or(code).filter(|_| reason.is_none());
    let note = foreign.into_iter().chain(text(&given["userComment"])).collect::<Vec<_>>().join(": ");
    let note = note.chars().take(NOTE_CHARS_MAX).map(|letter| if letter.is_control() { ' ' } else { letter }).collect();
    NewDecision { accept: false, study: None, reason: reason.map(|reason| reason.code.clone()), note }
}

/// Whether the same entry would be refused again.
fn is_final(code: &str) -> bool {
    matches!(code.split_once('.'), Some(("recognition" | "encounter" | "input", _) | ("request", "invalid_field")))
}

impl Entry {
    fn suggestions(&self) -> &[Suggestion] {
        self.accepted_suggestions.as_deref().unwrap_or_default()
    }

    /// Fails with an error's code.
    async fn record(&self, client: &Client, reasons: &[RepeatReason]) -> std::result::Result<(), &'static str> {
        let prompt = digits(&self.card).ok_or("recognition.prompt_not_found")?;
        let (record, decision) = match (self.outcome, self.suggestions()) {
            (Outcome::Overridden, _) => (None, repeat(&self.override_reason, reasons)),
            (Outcome::Accepted, [suggestion]) => (
                Some(digits(&suggestion.id).ok_or("recognition.unknown_suggestion")?),
                NewDecision { accept: true, study: None, reason: None, note: String::new() },
            ),
            (Outcome::Accepted, _) => return Err("recognition.unknown_suggestion"),
        };
        let decided = client.operations.decide_for_program(None, &prompt, record.as_deref(), decision).await;
        decided.map(drop).map_err(|error| error.code)
    }
}

impl Batch {
    pub fn validated(self) -> Result<Self> {
        if self.feedback.len() > ENTRIES_MAX {
            return Err(malformed(format!(
                "feedback has more than {ENTRIES_MAX} entries; send it in several requests"
            )));
        }
        match self
            .feedback
            .iter()
            .position(|entry| entry.outcome == Outcome::Accepted && entry.suggestions().is_empty())
        {
            Some(index) => Err(malformed(format!("feedback[{index}] is accepted, so it needs acceptedSuggestions"))),
            None => Ok(self),
        }
    }

    pub async fn record(self, client: Client) -> Result<Value> {
        let give_up = |code: &str| {
            tracing::error!(code, "cannot store CDS Hooks feedback; the HIS is asked to retry");
            not_stored()
        };
        let reasons = super::catalogue(&client).await.map_err(|error| give_up(error.code))?.reasons;
        let mut results = Vec::new();
        for entry in &self.feedback {
            results.push(match entry.record(&client, &reasons).await {
                Ok(()) => json!({"card": entry.card, "result": "recorded"}),
                Err(code) if is_final(code) => json!({"card": entry.card, "result": "ignored", "code": code}),
                Err(code) => return Err(give_up(code)),
            });
        }
        Ok(json!({"feedback": results}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_keeps_its_reason_and_comment() {
        let reason = |code: &str, needs_note| RepeatReason {
            code: code.into(),
            name: String::new(),
            name_en: String::new(),
            needs_note,
            exempt: false,
        };
        let (reasons, long) = ([reason("01", false), reason("06", true)], "长".repeat(NOTE_CHARS_MAX));
        for (given, code, note) in [
            (Value::Null, None, ""),
            (json!({"reason": {"code": "01", "system": REASON_SYSTEM, "display": "x"}}), Some("01"), ""),
            (json!({"reason": {"code": "06"}, "userComment": "a\nb"}), Some("06"), "a b"),
            (json!({"reason": {"code": "06"}}), Some("06"), ""),
            (
                json!({"reason": {"code": "01", "system": "urn:his", "display": "自费"}, "userComment": "a"}),
                None,
                "自费: a",
            ),
            (json!({"reason": {"code": "77"}}), None, "77"),
            (json!({"userComment": format!("{long}!")}), None, long.as_str()),
        ] {
            let decision = repeat(&given, &reasons);
            assert_eq!((decision.reason.as_deref(), decision.note.as_str()), (code, note), "{given}");
        }
    }

    #[test]
    fn only_refusals_are_not_retried() {
        for (code, expected) in [
            ("recognition.already_decided", true),
            ("recognition.prompt_not_found", true),
            ("encounter.invalid_clinician", true),
            ("storage.disk_full", false),
            ("storage.outbox_full", false),
            ("request.failed", false),
        ] {
            assert_eq!(is_final(code), expected, "{code}");
        }
    }
}
