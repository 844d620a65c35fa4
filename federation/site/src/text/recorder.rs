//! Records the structure of what a value displays.
//!
//! A `Formatter` passes on only strings. So a message or a boundary announces itself in a thread-local slot for the
//! duration of its one write. Nothing is marked in the text, and so no text can pass for structure.

use std::cell::RefCell;
use std::fmt::{self, Display, Write};
use std::mem::take;

use super::Message;

enum Writer {
    Message(Message),
    Boundary,
    Wording,
}

thread_local! {
    static WRITER: RefCell<Option<Writer>> = const { RefCell::new(None) };
}

fn write_as(writer: Writer, text: &str, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    WRITER.set(Some(writer));
    let written = out.pad(text);
    WRITER.set(None);
    written
}

/// Stands before and after each argument of a message, and displays as nothing.
#[non_exhaustive]
#[derive(Default)]
pub struct Boundary {}

impl Display for Boundary {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_as(Writer::Boundary, "", out)
    }
}

/// An argument that counts as part of the format string, such as a verb. Each of its values needs an entry in
/// `indirect.txt`.
pub fn wording(text: &str) -> impl Display {
    Wording(text)
}

struct Wording<'a>(&'a str);

impl Display for Wording<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_as(Writer::Wording, self.0, out)
    }
}

impl Display for Message {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_as(Writer::Message(self.clone()), &self.text, out)
    }
}

#[derive(Default)]
struct Recorder {
    spans: Vec<Message>,
    /// What was written since the last boundary.
    parts: Vec<Message>,
    /// The next boundary ends a [`wording`], and so divides nothing.
    is_in_wording: bool,
}

impl Recorder {
    fn end_span(&mut self) {
        self.spans.push(Message::concatenated(take(&mut self.parts)));
    }
}

impl Write for Recorder {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        match (WRITER.take(), self.parts.last_mut()) {
            (Some(Writer::Wording), None) => {
                self.parts.extend(self.spans.pop().into_iter().chain([Message::plain(text)]));
                self.is_in_wording = true;
            }
            (Some(Writer::Boundary), _) if self.is_in_wording => self.is_in_wording = false,
            (Some(Writer::Boundary), _) => self.end_span(),
            (Some(Writer::Message(message)), _) if message.text == text && message.is_coded() => {
                self.parts.push(message);
            }
            (_, Some(last)) if !last.is_coded() => last.text.push_str(text),
            _ => self.parts.push(Message::plain(text)),
        }
        Ok(())
    }
}

/// What `value` displays, divided at the boundaries.
pub(super) fn record(value: &dyn Display) -> Vec<Message> {
    let mut recorder = Recorder::default();
    write!(recorder, "{value}").expect("`Display` fails only if its writer does");
    recorder.end_span();
    recorder.spans
}
