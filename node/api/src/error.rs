//! The error of every operation.
//!
//! An error that nobody has classified is [`Kind::Internal`], and only the log and the operator see its cause.

use std::fmt::{self, Display};

use tessera_base::{InvalidField, say};
use tessera_federation::retrieve::wire::v1::RefusalCode;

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
}

impl Error {
    pub fn new(kind: Kind, code: &'static str, message: impl Display) -> Self {
        Self { kind, code, message: message.to_string(), field: None, refusal: None, operator_text: None }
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
                .for_operator(say::whole(&cause)),
        }
    }

    pub fn with_field(self, field: &'static str) -> Self {
        Self { field: Some(field), ..self }
    }

    /// Replaces the text for remote clients.
    pub fn for_clients(self, message: impl Display) -> Self {
        Self { operator_text: Some(self.to_string()), message: message.to_string(), ..self }
    }

    /// Replaces the text for the operator.
    pub fn for_operator(self, text: impl Display) -> Self {
        Self { operator_text: Some(text.to_string()), ..self }
    }
}

impl Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.operator_text.as_ref().unwrap_or(&self.message))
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
#[error("refused by {by}: {}", [std::slice::from_ref(.why), .reasons].concat().join("; "))]
pub struct HolderRefused {
    pub code: RefusalCode,
    /// The legal name of the site that refused.
    pub by: String,
    /// The kind of refusal.
    pub why: String,
    /// The site's own reasons. Each may start with a code and a colon.
    pub reasons: Vec<String>,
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
            return Err($crate::Error::refused(format!($($text)+)));
        }
    }};
}
