//! The minimal lower layer protocol: each message lies between the bytes `0B` and `1C 0D`.

const START: u8 = 0x0b;
const END: u8 = 0x1c;
/// What is kept of an oversized message, so that it can be answered and recognised.
pub const HEAD_BYTES: usize = 4096;

pub enum Frame {
    Whole(Vec<u8>),
    /// The first bytes of a message that exceeded the limit.
    Oversized(Vec<u8>),
}

/// Cuts a stream into frames. Bytes between frames are skipped, so the final `0D` is optional.
pub struct Framer {
    bytes_max: usize,
    open: Option<Frame>,
}

impl Framer {
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, open: None }
    }

    pub fn is_inside_frame(&self) -> bool {
        self.open.is_some()
    }

    /// Consumes `input` up to the end of the next frame, or all of it if no frame ends there.
    pub fn next_frame(&mut self, input: &mut &[u8]) -> Option<Frame> {
        while let Some(at) = input.iter().position(|byte| matches!(*byte, START | END)) {
            let (before, marker) = (&input[..at], input[at]);
            self.append(before);
            *input = &input[at + 1..];
            match marker {
                END if self.open.is_some() => return self.open.take(),
                END => {}
                // Inside a frame it is a word processor's line break. If a message follows, parsing refuses both.
                _ if self.open.is_some() => self.append(b"\n"),
                _ => self.open = Some(Frame::Whole(Vec::new())),
            }
        }
        self.append(std::mem::take(input));
        None
    }

    fn append(&mut self, bytes: &[u8]) {
        let Some(Frame::Whole(held)) = &mut self.open else { return };
        if held.len() + bytes.len() <= self.bytes_max {
            held.extend_from_slice(bytes);
        } else {
            let head = held.iter().chain(bytes).take(HEAD_BYTES.min(self.bytes_max)).copied().collect();
            self.open = Some(Frame::Oversized(head));
        }
    }
}

pub fn frame(message: &[u8]) -> Vec<u8> {
    [&[START], message, &[END, b'\r']].concat()
}
