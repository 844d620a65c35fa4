//! What a check of the node's health has found. The status, `doctor`, the console, the metrics and the webhook all
//! show the same findings.

use tessera_consensus::SiteId;

use crate::text::Message;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Severity {
    Warning,
    /// Work has stopped or data is at risk until somebody acts.
    Error,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// `kind` or `kind.detail`. Alert rules depend on it, so it never changes.
    pub code: &'static str,
    pub severity: Severity,
    pub message: Message,
    /// Absent if the message itself says what to do.
    pub remedy: Option<Message>,
    /// Only callers who may see this site are shown the finding.
    pub site: Option<SiteId>,
}

impl Finding {
    pub fn warning(code: &'static str, message: impl Into<Message>) -> Self {
        Self { code, severity: Severity::Warning, message: message.into(), remedy: None, site: None }
    }

    pub fn error(code: &'static str, message: impl Into<Message>) -> Self {
        Self { severity: Severity::Error, ..Self::warning(code, message) }
    }

    pub fn remedy(self, remedy: impl Into<Message>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }

    pub fn at(self, site: &SiteId) -> Self {
        Self { site: Some(site.clone()), ..self }
    }

    /// The message with its remedy.
    pub fn text(&self) -> Message {
        match &self.remedy {
            Some(remedy) => Message::join([&self.message, remedy], ": "),
            None => self.message.clone(),
        }
    }
}
