//! The rows of a governed table, and errors that name a document's line.

use serde::de::DeserializeOwned;

/// One row of a table, without surrounding blanks in its cells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// From 1.
    pub line: usize,
    pub cells: Vec<String>,
}

/// Why a document is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {cause}")]
pub struct LineError {
    pub line: usize,
    pub cause: String,
}

impl LineError {
    pub fn new(line: usize, cause: impl Into<String>) -> Self {
        Self { line, cause: cause.into() }
    }

    /// An error at a byte offset of `text`.
    pub(crate) fn at(text: &str, offset: usize, cause: impl Into<String>) -> Self {
        Self::new(1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count(), cause)
    }
}

pub(crate) fn parse_toml<T: DeserializeOwned>(text: &str) -> Result<T, LineError> {
    toml::from_str(text).map_err(|error| {
        let error = LineError::at(text, error.span().map_or(0, |span| span.start), error.message());
        match text.lines().nth(error.line - 1).is_some_and(|line| line.contains(['“', '”', '，', '＝', '【'])) {
            true => LineError { cause: format!("{}; use ASCII quotes and punctuation", error.cause), ..error },
            false => error,
        }
    })
}
