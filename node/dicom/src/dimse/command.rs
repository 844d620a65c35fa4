//! Reads and writes command sets (PS3.7 sections 9.3 and 10.3), which are always Implicit VR Little Endian.

use dicom_core::header::Tag;

use crate::identifiers::ReceivedUid;
use crate::source::SliceSource;
use crate::syntax::Encoding;
use crate::walk::{Token, Walker};

/// The largest command set. Real ones have about 150 bytes.
pub const COMMAND_BYTES_MAX: usize = 16 << 10;

/// An error comment is an LO value (PS3.7 annex C).
const COMMENT_CHARS_MAX: usize = 64;
const NO_DATA_SET: u16 = 0x0101;
const MEDIUM_PRIORITY: u16 = 0;

/// Values of Command Field (0000,0100).
pub mod field {
    pub const C_STORE: u16 = 0x0001;
    pub const C_GET: u16 = 0x0010;
    pub const C_FIND: u16 = 0x0020;
    pub const C_MOVE: u16 = 0x0021;
    pub const C_ECHO: u16 = 0x0030;
    pub const N_EVENT_REPORT: u16 = 0x0100;
    pub const N_ACTION: u16 = 0x0130;
    pub const C_CANCEL: u16 = 0x0FFF;
    /// The bit that marks a response.
    pub const RESPONSE: u16 = 0x8000;
}

/// Values of Status (0000,0900), from PS3.7 annex C and PS3.4 section C.4.
pub mod status {
    pub const SUCCESS: u16 = 0x0000;
    pub const PROCESSING_FAILURE: u16 = 0x0110;
    pub const NO_SUCH_INSTANCE: u16 = 0x0112;
    pub const INVALID_ARGUMENT: u16 = 0x0115;
    pub const CLASS_INSTANCE_CONFLICT: u16 = 0x0119;
    pub const CLASS_NOT_SUPPORTED: u16 = 0x0122;
    pub const NO_SUCH_ACTION: u16 = 0x0123;
    pub const NOT_AUTHORISED: u16 = 0x0124;
    pub const UNRECOGNISED_OPERATION: u16 = 0x0211;
    pub const RESOURCE_LIMITATION: u16 = 0x0213;
    pub const OUT_OF_RESOURCES: u16 = 0xA700;
    pub const CANNOT_COUNT_MATCHES: u16 = 0xA701;
    pub const CANNOT_PERFORM_SUB_OPERATIONS: u16 = 0xA702;
    pub const UNKNOWN_DESTINATION: u16 = 0xA801;
    pub const INVALID_IDENTIFIER: u16 = 0xA900;
    /// Some sub-operations failed or ended with a warning.
    pub const PARTLY_DONE: u16 = 0xB000;
    pub const UNABLE_TO_PROCESS: u16 = 0xC000;
    pub const CANCEL: u16 = 0xFE00;
    pub const PENDING: u16 = 0xFF00;
    /// A match for which some optional keys were not supported.
    pub const PENDING_WITH_WARNING: u16 = 0xFF01;

    pub fn is_pending(status: u16) -> bool {
        matches!(status, PENDING | PENDING_WITH_WARNING)
    }

    pub fn is_warning(status: u16) -> bool {
        matches!(status, 0x0001 | 0x0107 | 0x0116 | 0xB000..=0xBFFF)
    }
}

/// The progress of a C-MOVE or C-GET.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SubOperations {
    /// Only pending and cancel responses have it.
    pub remaining: Option<u16>,
    pub completed: u16,
    pub failed: u16,
    pub warning: u16,
}

/// A request or a response. Empty text stands for an absent element.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Command {
    pub field: u16,
    /// Of a response or C-CANCEL: the ID of the request.
    pub message_id: u16,
    pub has_data_set: bool,
    /// The affected or requested class and instance. Each byte is one character, so that a response repeats even an
    /// invalid UID exactly.
    pub sop_class: String,
    pub sop_instance: String,
    pub status: Option<u16>,
    pub comment: String,
    pub move_destination: String,
    /// The AE title and message ID of the C-MOVE that caused a C-STORE.
    pub move_originator: Option<(String, u16)>,
    /// The event type or action type.
    pub type_id: Option<u16>,
    pub counts: Option<SubOperations>,
}

#[derive(Debug, thiserror::Error)]
#[error("the peer sent a malformed command set")]
pub struct CommandError;

impl Command {
    pub fn request(field: u16, message_id: u16, sop_class: &str) -> Self {
        let has_data_set = !matches!(field, field::C_ECHO | field::C_CANCEL);
        Self { field, message_id, has_data_set, sop_class: sop_class.to_owned(), ..Self::default() }
    }

    /// The response to this request, without a data set.
    pub fn response(&self, status: u16) -> Self {
        Self {
            field: self.field | field::RESPONSE,
            message_id: self.message_id,
            sop_class: self.sop_class.clone(),
            sop_instance: self.sop_instance.clone(),
            status: Some(status),
            type_id: self.type_id,
            ..Self::default()
        }
    }

    pub fn is_response(&self) -> bool {
        self.field & field::RESPONSE != 0
    }

    /// The SOP class and instance, unless one is missing.
    pub fn uids(&self) -> Option<(ReceivedUid, ReceivedUid)> {
        ReceivedUid::from_value(&bytes_of(&self.sop_class)).zip(ReceivedUid::from_value(&bytes_of(&self.sop_instance)))
    }

    pub fn parse(bytes: &[u8]) -> Result<Self, CommandError> {
        let mut walker = Walker::new(Box::new(SliceSource::new(bytes)), Encoding::IMPLICIT_LITTLE);
        let mut command = Self::default();
        let (mut field, mut own_id, mut request_id, mut originator, mut originator_id) = (None, None, None, None, None);
        while let Some(token) = walker.next().map_err(|_| CommandError)? {
            let Token::Element(element) = token else { return Err(CommandError) };
            let value = walker.value(COMMAND_BYTES_MAX).map_err(|_| CommandError)?;
            let number = value.first_chunk().map(|bytes| u16::from_le_bytes(*bytes));
            let Tag(0, element) = element.tag else { continue };
            match element {
                0x0002 | 0x0003 => command.sop_class = text_of(&value),
                0x0100 => field = number,
                0x0110 => own_id = number,
                0x0120 => request_id = number,
                0x0600 => command.move_destination = text_of(&value),
                0x0800 => command.has_data_set = number.is_some_and(|kind| kind != NO_DATA_SET),
                0x0900 => command.status = number,
                0x0902 => command.comment = printable(&text_of(&value)),
                0x1000 | 0x1001 => command.sop_instance = text_of(&value),
                0x1002 | 0x1008 => command.type_id = number,
                0x1020 => command.counts.get_or_insert_default().remaining = number,
                0x1021 => command.counts.get_or_insert_default().completed = number.unwrap_or(0),
                0x1022 => command.counts.get_or_insert_default().failed = number.unwrap_or(0),
                0x1023 => command.counts.get_or_insert_default().warning = number.unwrap_or(0),
                0x1030 => originator = Some(text_of(&value)),
                0x1031 => originator_id = number,
                _ => {}
            }
        }
        command.field = field.ok_or(CommandError)?;
        let message_id = if command.names_request() { request_id.or(own_id) } else { own_id.or(request_id) };
        Ok(Self {
            message_id: message_id.ok_or(CommandError)?,
            move_originator: originator.zip(originator_id),
            ..command
        })
    }

    fn names_request(&self) -> bool {
        self.is_response() || self.field == field::C_CANCEL
    }

    pub fn encode(&self) -> Vec<u8> {
        use field::*;
        let mut out = Writer(Vec::with_capacity(256));
        let requested = u16::from(self.field == N_ACTION);
        out.element(0x0000, &[0; 4]);
        out.text(0x0002 + requested, &self.sop_class, 0);
        out.number(0x0100, self.field);
        out.number(if self.names_request() { 0x0120 } else { 0x0110 }, self.message_id);
        out.text(0x0600, &self.move_destination, b' ');
        out.number(0x0700, matches!(self.field, C_STORE | C_GET | C_FIND | C_MOVE).then_some(MEDIUM_PRIORITY));
        out.number(0x0800, if self.has_data_set { 1 } else { NO_DATA_SET });
        out.number(0x0900, self.status);
        out.text(0x0902, &printable(&self.comment), b' ');
        out.text(0x1000 + requested, &self.sop_instance, 0);
        out.number(if self.field & !RESPONSE == N_ACTION { 0x1008 } else { 0x1002 }, self.type_id);
        if let Some(counts) = self.counts {
            out.number(0x1020, counts.remaining);
            out.number(0x1021, counts.completed);
            out.number(0x1022, counts.failed);
            out.number(0x1023, counts.warning);
        }
        if let Some((title, message_id)) = &self.move_originator {
            out.text(0x1030, title, b' ');
            out.number(0x1031, *message_id);
        }
        let group_length = out.0.len() as u32 - 12;
        out.0[8..12].copy_from_slice(&group_length.to_le_bytes());
        out.0
    }
}

fn text_of(value: &[u8]) -> String {
    value.iter().copied().map(char::from).collect::<String>().trim_matches([' ', '\0']).to_owned()
}

fn bytes_of(text: &str) -> Vec<u8> {
    text.chars().map(|it| u8::try_from(it).unwrap_or(b'?')).collect()
}

/// A comment that is a valid LO value, and safe in a log.
fn printable(comment: &str) -> String {
    let ascii = |it: char| if it.is_ascii_graphic() && it != '\\' { it } else { ' ' };
    comment.chars().take(COMMENT_CHARS_MAX).map(ascii).collect::<String>().trim().to_owned()
}

struct Writer(Vec<u8>);

impl Writer {
    fn element(&mut self, element: u16, value: &[u8]) {
        self.0.extend_from_slice(&[0, 0]);
        self.0.extend_from_slice(&element.to_le_bytes());
        self.0.extend_from_slice(&(value.len() as u32).to_le_bytes());
        self.0.extend_from_slice(value);
    }

    fn number(&mut self, element: u16, value: impl Into<Option<u16>>) {
        if let Some(value) = value.into() {
            self.element(element, &value.to_le_bytes());
        }
    }

    fn text(&mut self, element: u16, text: &str, padding: u8) {
        let mut value = bytes_of(text);
        value.resize(value.len().next_multiple_of(2), padding);
        if !value.is_empty() {
            self.element(element, &value);
        }
    }
}
