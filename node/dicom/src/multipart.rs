//! A streaming parser of `multipart/related` bodies (RFC 2046 section 5.1.1), without I/O.
//!
//! It holds the last chunk and at most one part's headers. The parts do not depend on how the input is cut into chunks.

use bytes::{Buf, Bytes};
use memchr::memmem::{self, Finder};

/// The headers of one part, and the text before the first.
pub const HEADER_BYTES_MAX: usize = 16 << 10;
/// RFC 2046 allows 70, and some clients exceed that.
const BOUNDARY_CHARS_MAX: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MultipartError {
    #[error("the Content-Type needs a boundary parameter of 1 to {BOUNDARY_CHARS_MAX} characters")]
    NoBoundary,
    #[error("no boundary or end of headers within {HEADER_BYTES_MAX} bytes; check the Content-Type's boundary")]
    HeaderTooLarge,
    #[error("the body ends before its closing boundary; send it again")]
    Truncated,
}

#[derive(Clone, PartialEq, Eq)]
pub enum Event {
    PartStart { content_type: Option<String> },
    Data(Bytes),
    PartEnd,
}

impl std::fmt::Debug for Event {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::PartStart { .. } => f.write_str("PartStart"),
            Self::Data(bytes) => write!(f, "Data({} bytes)", bytes.len()),
            Self::PartEnd => f.write_str("PartEnd"),
        }
    }
}

/// The value of a media type's parameter, without its quotes.
pub fn parameter<'a>(content_type: &'a str, name: &str) -> Option<&'a str> {
    let mut is_quoted = false;
    let pieces = content_type.split(|c| {
        is_quoted ^= c == '"';
        c == ';' && !is_quoted
    });
    let mut pairs = pieces.skip(1).filter_map(|piece| piece.split_once('='));
    pairs.find(|(key, _)| key.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim().trim_matches('"'))
}

pub fn boundary(content_type: &str) -> Result<String, MultipartError> {
    let boundary = parameter(content_type, "boundary").filter(|it| (1..=BOUNDARY_CHARS_MAX).contains(&it.len()));
    boundary.map(str::to_owned).ok_or(MultipartError::NoBoundary)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Preamble,
    /// After a delimiter, which either closes the body or is followed by headers.
    Headers,
    Content,
    Closed,
}

pub struct Parser {
    delimiter: Finder<'static>,
    state: State,
    input: Bytes,
}

impl Parser {
    pub fn new(boundary: &str) -> Self {
        let delimiter = Finder::new(&format!("\r\n--{boundary}")).into_owned();
        // The first delimiter may lack its line break.
        Self { delimiter, state: State::Preamble, input: Bytes::from_static(b"\r\n") }
    }

    /// Adds input. Call [`Self::next_event`] until it returns `None` before adding more.
    pub fn push(&mut self, chunk: Bytes) {
        self.input = if self.input.is_empty() { chunk } else { [&self.input[..], &chunk].concat().into() };
    }

    /// `None`: more input is needed, or the body has been closed.
    pub fn next_event(&mut self) -> Result<Option<Event>, MultipartError> {
        match self.state {
            State::Preamble => {
                let Some(at) = self.find_in_header(self.delimiter.needle())? else { return Ok(None) };
                self.pass_delimiter(at);
                self.next_event()
            }
            State::Headers => self.headers(),
            State::Content => Ok(self.content()),
            State::Closed => {
                self.input.clear();
                Ok(None)
            }
        }
    }

    /// Checks, at the end of the input, that the body was closed.
    pub fn finish(&self) -> Result<(), MultipartError> {
        if self.state == State::Closed { Ok(()) } else { Err(MultipartError::Truncated) }
    }

    fn find_in_header(&self, needle: &[u8]) -> Result<Option<usize>, MultipartError> {
        match memmem::find(&self.input[..self.input.len().min(HEADER_BYTES_MAX)], needle) {
            None if self.input.len() >= HEADER_BYTES_MAX => Err(MultipartError::HeaderTooLarge),
            found => Ok(found),
        }
    }

    fn pass_delimiter(&mut self, at: usize) {
        self.input.advance(at + self.delimiter.needle().len());
        self.state = State::Headers;
    }

    fn headers(&mut self) -> Result<Option<Event>, MultipartError> {
        if self.input.starts_with(b"--") {
            self.state = State::Closed;
            return self.next_event();
        }
        let Some(end) = self.find_in_header(b"\r\n\r\n")? else { return Ok(None) };
        let text = String::from_utf8_lossy(&self.input[..end]).replace("\r\n\t", " ").replace("\r\n ", " ");
        let mut headers = text.split("\r\n").skip(1).filter_map(|line| line.split_once(':'));
        let content_type = headers.find(|(name, _)| name.trim().eq_ignore_ascii_case("content-type"));
        let content_type = content_type.map(|(_, value)| value.trim().to_owned());
        self.input.advance(end + 4);
        self.state = State::Content;
        Ok(Some(Event::PartStart { content_type }))
    }

    /// A part ends only when the rest of the delimiter's line shows that it is one, so that no part is cut short.
    fn content(&mut self) -> Option<Event> {
        let needle = self.delimiter.needle();
        let found = self.delimiter.find(&self.input);
        // The end of the input may be the start of a delimiter.
        let mut tail = self.input.len().saturating_sub(needle.len() - 1)..self.input.len();
        let end = found.or_else(|| tail.find(|at| needle.starts_with(&self.input[*at..]))).unwrap_or(self.input.len());
        if end > 0 {
            return Some(Event::Data(self.input.split_to(end)));
        }
        match self.input.get(found? + needle.len()..)?.first_chunk()? {
            b"--" | b"\r\n" | [b' ' | b'\t', b' ' | b'\t' | b'\r'] => {
                self.pass_delimiter(0);
                Some(Event::PartEnd)
            }
            _ => Some(Event::Data(self.input.split_to(2))),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    type Parts = Vec<(Option<String>, Vec<u8>)>;

    fn parse(body: &[u8], chunk_bytes: usize) -> Result<Parts, MultipartError> {
        let (mut parser, mut parts) = (Parser::new("b"), Parts::new());
        for chunk in body.chunks(chunk_bytes) {
            parser.push(Bytes::copy_from_slice(chunk));
            while let Some(event) = parser.next_event()? {
                match event {
                    Event::PartStart { content_type } => parts.push((content_type, Vec::new())),
                    Event::Data(bytes) => parts.last_mut().expect("a part").1.extend(bytes),
                    Event::PartEnd => {}
                }
            }
        }
        parser.finish().map(|()| parts)
    }

    #[test]
    fn bodies_are_split() {
        let part = |kind: Option<&str>, text: &str| (kind.map(str::to_owned), text.as_bytes().to_vec());
        let long = format!("--b\r\nName: {}\r\n\r\n\r\n--b--", "x".repeat(HEADER_BYTES_MAX));
        let table = [
            ("--b\r\n\r\none\r\n--b--", Ok(vec![part(None, "one")])),
            ("preamble\r\n--b \r\ncontent-TYPE:a;\r\n b\r\n\r\n\r\n--b--\r\nend", Ok(vec![part(Some("a; b"), "")])),
            (
                "--b\r\n\r\n1\r\n--bc\r\n\r\n--b\r\n\r\n2\r\n--b--",
                Ok(vec![part(None, "1\r\n--bc\r\n"), part(None, "2")]),
            ),
            ("--b--", Ok(vec![])),
            ("--b\r\n\r\none\r\n--b", Err(MultipartError::Truncated)),
            ("--c\r\n\r\none\r\n--c--", Err(MultipartError::Truncated)),
            (&long, Err(MultipartError::HeaderTooLarge)),
        ];
        for (body, expected) in table {
            for chunk_bytes in [3, 1 << 20] {
                assert_eq!(parse(body.as_bytes(), chunk_bytes), expected, "{body:?}");
            }
        }
    }

    #[test]
    fn boundaries_are_read() {
        let table = [
            ("multipart/related; type=\"application/dicom\"; boundary=a=b", Some("a=b")),
            ("multipart/related;start=\"x;boundary=no\";Boundary=\"a; b\"", Some("a; b")),
            ("multipart/related; boundary=", None),
        ];
        for (content_type, expected) in table {
            assert_eq!(boundary(content_type).ok().as_deref(), expected, "{content_type}");
        }
    }

    fn text(pieces: &'static [&'static str]) -> impl Strategy<Value = String> {
        vec(prop::sample::select(pieces), 0..24).prop_map(|pieces| pieces.concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(36), ..ProptestConfig::default() })]

        #[test]
        fn parts_come_back(parts in vec(text(&["\r\n", "\r", "-", "\r\n--", "\r\n--bx", "x"]), 0..4), chunk in 1..40_usize) {
            let body = parts.iter().fold(String::new(), |body, part| format!("{body}--b\r\n\r\n{part}\r\n")) + "--b--";
            let expected = parts.into_iter().map(|part| (None, part.into_bytes())).collect();
            prop_assert_eq!(parse(body.as_bytes(), chunk), Ok(expected));
        }

        #[test]
        fn chunks_do_not_matter(body in text(&["\r\n", "\r\n\r\n", "\r\n--b", "--", "b", " ", "x:"]), chunk in 1..9_usize) {
            let body = format!("--b{body}\r\n--b--");
            prop_assert_eq!(parse(body.as_bytes(), chunk), parse(body.as_bytes(), body.len()));
        }
    }
}
