//! Cuts a byte stream into PDUs and message fragments, and frames messages (PS3.8 section 9.3 and annex E).
//!
//! Presentation data is handled here, because dicom-ul copies it twice. All other PDUs are dicom-ul's.

use bytes::{Buf, Bytes, BytesMut};
use dicom_ul::pdu::{Pdu, read_pdu};

use super::command::{COMMAND_BYTES_MAX, Command, CommandError};

/// The largest PDU that is read. Peers are asked for less.
const PDU_BYTES_MAX: usize = 1 << 20;
/// The largest data set that is not a stored object. A commitment request of this size names about 35,000 objects.
pub const DATA_SET_BYTES_MAX: usize = 4 << 20;

/// Type, reserved byte and length.
const PDU_HEADER_BYTES: usize = 6;
/// Length, presentation context and control byte of a presentation data value.
const PDV_HEADER_BYTES: usize = 6;
const P_DATA: u8 = 0x04;

#[derive(Debug, thiserror::Error)]
pub enum FramingError {
    #[error("the peer sent a PDU of {bytes} bytes; the limit is {PDU_BYTES_MAX}")]
    PduTooLarge { bytes: u64 },
    #[error("the peer sent a malformed PDU")]
    Malformed,
    #[error("the peer interleaved the fragments of two messages")]
    Interleaved,
    #[error("the peer sent a command set or query data set of more than {0} bytes")]
    MessageTooLarge(usize),
    #[error(transparent)]
    Command(#[from] CommandError),
}

/// A piece of a command set or data set.
#[derive(PartialEq, Eq)]
pub struct Fragment {
    pub context: u8,
    pub is_command: bool,
    pub is_last: bool,
    pub bytes: Bytes,
}

pub enum Arrival {
    Fragment(Fragment),
    Control(Pdu),
}

/// The bytes that have been received and not yet parsed.
#[derive(Default)]
pub struct Inbox {
    buffer: BytesMut,
    /// What remains of the current P-DATA PDU.
    data_left: usize,
}

impl Inbox {
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The buffer, for a socket to append to.
    pub fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    /// The next arrival, or `None` when more bytes are needed.
    #[expect(clippy::should_implement_trait, reason = "`None` does not end the sequence")]
    pub fn next(&mut self) -> Result<Option<Arrival>, FramingError> {
        if self.data_left == 0 {
            let Some(header) = self.buffer.first_chunk::<PDU_HEADER_BYTES>() else { return Ok(None) };
            let [kind, _, length @ ..] = *header;
            let length = u32::from_be_bytes(length) as usize;
            if length > PDU_BYTES_MAX {
                return Err(FramingError::PduTooLarge { bytes: length as u64 });
            }
            if self.buffer.len() < PDU_HEADER_BYTES + length {
                return Ok(None);
            }
            if kind != P_DATA {
                return self.control(PDU_HEADER_BYTES + length).map(Some);
            }
            self.buffer.advance(PDU_HEADER_BYTES);
            self.data_left = length;
        }
        self.fragment().map(|fragment| Some(Arrival::Fragment(fragment)))
    }

    fn control(&mut self, length: usize) -> Result<Arrival, FramingError> {
        let bytes = self.buffer.split_to(length);
        match read_pdu(&bytes[..], PDU_BYTES_MAX as u32, true) {
            Ok(Some(pdu)) => Ok(Arrival::Control(pdu)),
            Ok(None) | Err(_) => Err(FramingError::Malformed),
        }
    }

    /// The whole PDU is in the buffer, so only its inner lengths can be wrong.
    fn fragment(&mut self) -> Result<Fragment, FramingError> {
        let header = self.buffer.first_chunk::<PDV_HEADER_BYTES>().ok_or(FramingError::Malformed)?;
        let [length @ .., context, control] = *header;
        let length = u32::from_be_bytes(length) as usize;
        let whole = length.checked_add(4).filter(|whole| length >= 2 && *whole <= self.data_left);
        self.data_left -= whole.ok_or(FramingError::Malformed)?;
        self.buffer.advance(PDV_HEADER_BYTES);
        let bytes = self.buffer.split_to(length - 2).freeze();
        Ok(Fragment { context, is_command: control & 1 != 0, is_last: control & 2 != 0, bytes })
    }
}

/// A command with its data set, which is empty if the command has none.
pub struct Message {
    pub context: u8,
    pub command: Command,
    pub data_set: Vec<u8>,
}

/// Joins fragments into messages.
#[derive(Default)]
pub struct Assembler {
    /// The context of the unfinished message, and its command once that is complete.
    context: Option<u8>,
    command: Option<Command>,
    bytes: Vec<u8>,
}

impl Assembler {
    /// Returns the message that this fragment completes.
    pub fn push(&mut self, fragment: Fragment) -> Result<Option<Message>, FramingError> {
        let Fragment { context, is_command, is_last, bytes } = fragment;
        if *self.context.get_or_insert(context) != context || is_command != self.command.is_none() {
            return Err(FramingError::Interleaved);
        }
        let limit = if is_command { COMMAND_BYTES_MAX } else { DATA_SET_BYTES_MAX };
        if self.bytes.len() + bytes.len() > limit {
            return Err(FramingError::MessageTooLarge(limit));
        }
        self.bytes.extend_from_slice(&bytes);
        if !is_last {
            return Ok(None);
        }
        if is_command && self.command.insert(Command::parse(&std::mem::take(&mut self.bytes))?).has_data_set {
            return Ok(None);
        }
        let Self { command, bytes: data_set, .. } = std::mem::take(self);
        Ok(command.map(|command| Message { context, command, data_set }))
    }

    /// Whether no message is unfinished.
    pub fn is_idle(&self) -> bool {
        self.context.is_none()
    }

    /// Hands over a command that awaits its data set, if `is_wanted`. The caller then receives the data set itself.
    pub fn take_command(&mut self, is_wanted: impl FnOnce(u8, &Command) -> bool) -> Option<(u8, Command)> {
        let context = self.context?;
        let command = self.command.take_if(|command| self.bytes.is_empty() && is_wanted(context, command))?;
        self.context = None;
        Some((context, command))
    }
}

/// The P-DATA PDUs that carry a fragment, each as its headers and its value, with a length of at most `pdu_bytes`.
pub fn pdus(
    pdu_bytes: usize,
    context: u8,
    is_command: bool,
    is_last: bool,
    bytes: &[u8],
) -> impl Iterator<Item = ([u8; PDU_HEADER_BYTES + PDV_HEADER_BYTES], &[u8])> {
    // Some peers count the PDU's header too, and some reject odd fragments.
    let room = pdu_bytes.saturating_sub(PDU_HEADER_BYTES + PDV_HEADER_BYTES).clamp(2, PDU_BYTES_MAX / 2) & !1;
    let count = bytes.len().div_ceil(room).max(1);
    (1..=count).map(move |number| {
        let piece = &bytes[(number - 1) * room..bytes.len().min(number * room)];
        let ([a, b, c, d], [e, f, g, h]) =
            ((piece.len() as u32 + 6).to_be_bytes(), (piece.len() as u32 + 2).to_be_bytes());
        let control = u8::from(is_command) | (u8::from(is_last && number == count) << 1);
        ([P_DATA, 0, a, b, c, d, e, f, g, h, context, control], piece)
    })
}

/// Appends a fragment's [`pdus`].
pub fn frame(out: &mut Vec<u8>, pdu_bytes: usize, context: u8, is_command: bool, is_last: bool, bytes: &[u8]) {
    for (headers, piece) in pdus(pdu_bytes, context, is_command, is_last, bytes) {
        out.extend_from_slice(&headers);
        out.extend_from_slice(piece);
    }
}
