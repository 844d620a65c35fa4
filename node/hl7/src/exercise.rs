//! The entry point for fuzzing and property tests: takes any bytes through every step, and asserts the invariants.

use crate::mllp::{Frame, Framer, frame};
use crate::{Answer, Header, Message, Profile, TestKind, Zone, acknowledge_message, read, read_update};

const FRAME_BYTES_MAX: usize = 2048;

fn frames(stream: &[u8], piece_bytes: usize) -> Vec<Vec<u8>> {
    let (mut framer, mut found) = (Framer::new(FRAME_BYTES_MAX), Vec::new());
    for mut piece in stream.chunks(piece_bytes) {
        while let Some(Frame::Whole(bytes) | Frame::Oversized(bytes)) = framer.next_frame(&mut piece) {
            assert!(bytes.len() <= FRAME_BYTES_MAX, "a frame exceeds the limit");
            found.push(bytes);
        }
    }
    found
}

fn answer(bytes: &[u8]) {
    let header = Header::peek(bytes, None);
    let profile = Profile { local_zone: Some(Zone::from_hours(8)), ..Profile::default() };
    let reading = Message::parse(bytes, None).and_then(|message| read_update(&message, &profile));
    let laboratory = Profile { tests: vec![(String::new(), TestKind::Pathology)], ..profile };
    drop(Message::parse(bytes, None).and_then(|message| read(&message, &laboratory)));
    let faults = reading.map_or_else(|fault| vec![fault], |it| it.warnings);
    assert!(!Message::display(bytes, None).contains(['\r', '\x1b']), "the display has control characters");
    let answer = Answer { faults: &faults, control_id: "1", time: "20260101000000", is_original_forced: false };
    for ack in acknowledge_message(bytes, &header, &answer) {
        let framed = frame(&ack);
        let mut rest = framed.as_slice();
        let found = Framer::new(usize::MAX).next_frame(&mut rest);
        assert!(matches!(found, Some(Frame::Whole(it)) if it == ack), "an acknowledgement breaks its frame");
        let parsed = Message::parse(&ack, Some(header.charset));
        assert!(parsed.is_ok_and(|it| it.body().has("MSA")), "an acknowledgement cannot be parsed");
    }
}

/// Reads `bytes` as one message, and as a stream. It panics only if this crate has a bug.
pub fn exercise(bytes: &[u8]) {
    answer(bytes);
    let whole = frames(bytes, bytes.len().max(1));
    assert!(whole == frames(bytes, 1 + bytes.len() % 7), "the frames depend on how the stream is cut");
    whole.iter().for_each(|it| answer(it));
}
