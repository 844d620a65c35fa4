//! Reads the input as a STOW-RS request: its first line is the Content-Type, and the rest is the body.
#![no_main]

use bytes::Bytes;
use tessera_dicom::multipart::{Event, Parser, boundary};

const MEGABYTES_MAX: usize = 4;

/// Content type and content.
type Part = (Option<String>, Vec<u8>);

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |request: &[u8]| {
    let mut lines = request.splitn(2, |byte| *byte == b'\n');
    let (content_type, body) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let Ok(boundary) = boundary(&String::from_utf8_lossy(content_type)) else { return };
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(&boundary, body));
});

fn check(boundary: &str, body: &[u8]) {
    let whole = parse(boundary, body, usize::MAX);
    for chunk_bytes in [1, 2 + body.len() % 97] {
        assert_eq!(whole, parse(boundary, body, chunk_bytes), "the result depends on how the bytes arrive");
    }
    assert!(whole.0.iter().map(|(_, content)| content.len()).sum::<usize>() <= body.len());

    // Any bytes without the boundary come through as a part's content, and a truncated body is never complete.
    let delimiter = format!("--{boundary}");
    if !body.windows(delimiter.len()).any(|bytes| bytes == delimiter.as_bytes()) {
        let (start, end) = (format!("{delimiter}\r\nContent-Type: a/b\r\n\r\n"), format!("\r\n{delimiter}--"));
        let wrapped = [start.as_bytes(), body, end.as_bytes()].concat();
        let expected = (vec![(Some("a/b".to_owned()), body.to_vec())], true);
        assert_eq!(parse(boundary, &wrapped, 1 + body.len() % 13), expected);
        assert!(!parse(boundary, &wrapped[..start.len() + body.len()], usize::MAX).1);
    }
}

/// The complete parts, and whether the body is valid. Events must come as start, data, end.
fn parse(boundary: &str, body: &[u8], chunk_bytes: usize) -> (Vec<Part>, bool) {
    let (mut parser, mut parts, mut open) = (Parser::new(boundary), Vec::new(), None::<Part>);
    for chunk in body.chunks(chunk_bytes) {
        parser.push(Bytes::copy_from_slice(chunk));
        loop {
            match parser.next_event() {
                Ok(Some(Event::PartStart { content_type })) => assert!(open.replace((content_type, vec![])).is_none()),
                Ok(Some(Event::Data(bytes))) => open.as_mut().expect("data within a part").1.extend(bytes),
                Ok(Some(Event::PartEnd)) => parts.push(open.take().expect("an end after a start")),
                Ok(None) => break,
                Err(_) => return (parts, false),
            }
        }
    }
    let is_valid = parser.finish().is_ok();
    assert!(!is_valid || open.is_none(), "a valid body ends within a part");
    (parts, is_valid)
}

fn seeds() -> Vec<Vec<u8>> {
    let types = ["multipart/related; type=\"application/dicom\"; boundary=b", "Multipart/Related;BOUNDARY=\"b\""];
    let bodies = [
        "--b\r\nContent-Type: application/dicom\r\n\r\nDICM\r\n--b\r\n\r\n\r\n--bb\r\n--b--\r\n",
        "preamble\r\n--b \t\r\ncontent-type: a/b;\r\n c=d\r\nContent-Length: 1\r\n\r\nx\r\n--b--epilogue",
        "no boundary\r\n-",
    ];
    types.iter().flat_map(|content_type| bodies.map(|body| format!("{content_type}\n{body}").into())).collect()
}
