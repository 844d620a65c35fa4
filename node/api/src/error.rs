//! The error of every operation.
//!
//! An error that nobody has classified is [`Kind::Internal`], and only the log and the operator see its cause.

use std::fmt::{self, Display};

use tessera_base::{InvalidField, say};
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_site::message;
use tessera_site::text::Message;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The code of an error that has none of its own.
const UNCODED: &str = "request.failed";

/// What a client can do about an error. The API derives its status from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Malformed,
    Unauthenticated,
    Forbidden,
    NotFound,
    /// The present state does not allow it.
    Conflict,
    TooLarge,
    /// The request is understood, but is wrong.
    Refused,
    TooMany,
    /// A fault of this node.
    Internal,
    /// A fault of another site or a device, or of the way to it.
    Elsewhere,
    /// It may succeed later.
    Unavailable,
}

/// Why an operation failed. `Display` is the text for the node's operator, which may name commands and files.
#[derive(Clone, Debug)]
pub struct Error {
    pub kind: Kind,
    /// Stable, for programs and translations.
    pub code: &'static str,
    /// The text for remote clients.
    pub message: String,
    /// The field of the request that is wrong, if it is known.
    pub field: Option<&'static str>,
    pub refusal: Option<Box<HolderRefused>>,
    pub(crate) operator_text: Option<String>,
    /// The messages that the texts above were made from.
    pub(crate) sources: Vec<Message>,
}

impl Error {
    pub fn new(kind: Kind, code: &'static str, message: impl Display) -> Self {
        let sources = vec![Message::of(&message)];
        Self { kind, code, message: message.to_string(), field: None, refusal: None, operator_text: None, sources }
    }

    /// A holder's refusal, with `reasons` in place of its own.
    pub fn refused_by(refused: HolderRefused, mut reasons: Vec<Message>) -> Self {
        let message = refusal_text(&refused.by, &refused.why, &reasons);
        let error = Self::from(HolderRefused { reasons: reasons.iter().map(ToString::to_string).collect(), ..refused });
        reasons.push(message);
        Self { sources: reasons, ..error }
    }

    /// Its message, or a reason of its refusal, with the code and parameters.
    pub fn coded(&self, text: &str) -> Message {
        self.sources.iter().find(|it| it.as_str() == text).map_or_else(|| text.into(), Clone::clone)
    }

    /// A mistake in the request that has no code of its own.
    pub fn refused(message: impl Display) -> Self {
        Self::new(Kind::Refused, UNCODED, message)
    }

    pub fn invalid(field: &'static str, message: impl Display) -> Self {
        Self::new(Kind::Refused, "request.invalid_field", message).with_field(field)
    }

    pub fn internal(cause: impl Into<anyhow::Error>) -> Self {
        let cause = cause.into();
        match tessera_storage::pixels::StoreError::unavailable_in(&*cause) {
            Some(outage) => Self::new(Kind::Unavailable, "storage.images_unavailable", outage.to_string()),
            None => Self::new(Kind::Internal, UNCODED, "internal error; see the node's log")
                .for_operator(say::coded(&cause)),
        }
    }

    pub fn with_field(self, field: &'static str) -> Self {
        Self { field: Some(field), ..self }
    }

    /// Replaces the text for remote clients.
    pub fn for_clients(mut self, message: impl Display) -> Self {
        self.sources.push(Message::of(&message));
        Self { operator_text: Some(self.to_string()), message: message.to_string(), ..self }
    }

    /// Replaces the text for the operator.
    pub fn for_operator(mut self, text: impl Display) -> Self {
        self.sources.push(Message::of(&text));
        Self { operator_text: Some(text.to_string()), ..self }
    }
}

impl Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.coded(self.operator_text.as_ref().unwrap_or(&self.message)))
    }
}

impl std::error::Error for Error {}

impl From<anyhow::Error> for Error {
    fn from(cause: anyhow::Error) -> Self {
        Self::internal(cause)
    }
}

impl From<tokio::task::JoinError> for Error {
    fn from(cause: tokio::task::JoinError) -> Self {
        Self::internal(cause)
    }
}

impl From<InvalidField> for Error {
    fn from(InvalidField { field, message }: InvalidField) -> Self {
        Self::invalid(field, message)
    }
}

/// The holder refused a study, temporarily or permanently, or this site refused to ask it.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}", refusal_text(.by, .why, .reasons))]
pub struct HolderRefused {
    pub code: RefusalCode,
    /// The legal name of the site that refused.
    pub by: String,
    /// The kind of refusal.
    pub why: String,
    /// The site's own reasons. Each may start with a code and a colon.
    pub reasons: Vec<String>,
}

fn refusal_text(by: &str, why: &str, reasons: &[impl Display]) -> Message {
    let reasons = reasons.iter().map(|it| Message::of(it));
    message!("refused by {by}: {}", Message::join([Message::from(why)].into_iter().chain(reasons), "; "))
}

impl From<HolderRefused> for Error {
    fn from(refused: HolderRefused) -> Self {
        // A holder that cannot decide now has forbidden nothing.
        let (kind, code) = match refused.code {
            code if code.passes_in_s().is_some() => (Kind::Unavailable, "holder.cannot_decide"),
            RefusalCode::DENIED => (Kind::Forbidden, "holder.denied"),
            RefusalCode::NOT_A_MEMBER => (Kind::Forbidden, "holder.refused"),
            RefusalCode::NOT_HERE => (Kind::NotFound, "holder.not_here"),
            _ => (Kind::Elsewhere, "holder.refused"),
        };
        let error = Self::new(kind, code, &refused);
        Self { refusal: Some(Box::new(refused)), ..error }
    }
}

/// Returns [`Error::refused`] with a formatted text unless a condition holds.
#[macro_export]
macro_rules! require {
    ($condition:expr, $($text:tt)+) => {{
        let holds: bool = $condition;
        if !holds {
            return Err($crate::Error::refused($crate::message!($($text)+)));
        }
    }};
}
