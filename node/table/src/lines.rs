//! Splits bytes into numbered lines that end in CR, CRLF or LF.

use std::io::BufRead;

use crate::{LINE_BYTES_MAX, TableError};

pub(crate) struct ByteLines<R> {
    input: R,
    line: Vec<u8>,
    number: u64,
    after_carriage_return: bool,
}

impl<R: BufRead> ByteLines<R> {
    pub(crate) fn new(input: R) -> Self {
        Self { input, line: Vec::new(), number: 0, after_carriage_return: false }
    }

    /// The next line's number and its bytes without the line ending.
    pub(crate) fn next_line(&mut self) -> Result<Option<(u64, &[u8])>, TableError> {
        self.line.clear();
        self.number += 1;
        if std::mem::take(&mut self.after_carriage_return) && self.input.fill_buf()?.first() == Some(&b'\n') {
            self.input.consume(1);
        }
        loop {
            let buffer = self.input.fill_buf()?;
            if buffer.is_empty() {
                return Ok((!self.line.is_empty()).then_some((self.number, &self.line)));
            }
            let end = buffer.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
            let taken = end.unwrap_or(buffer.len());
            self.line.extend_from_slice(&buffer[..taken]);
            self.after_carriage_return = buffer.get(taken) == Some(&b'\r');
            self.input.consume(taken + usize::from(end.is_some()));
            if self.line.len() > LINE_BYTES_MAX {
                return Err(TableError::LineTooLong { line: self.number });
            }
            if end.is_some() {
                return Ok(Some((self.number, &self.line)));
            }
        }
    }
}
