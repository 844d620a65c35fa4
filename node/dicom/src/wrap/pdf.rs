//! Removes the metadata of a PDF file and its photographs, in place, so that no offset changes.

use memchr::memmem::{find, find_iter, rfind};

const APP1: u8 = 0xe1;
const APP13: u8 = 0xed;
const COMMENT: u8 = 0xfe;

/// Blanks the metadata that is not compressed. A signed document must stay as it is.
pub(super) fn blank_metadata(file: &mut [u8]) {
    if find(file, b"/ByteRange").is_some() {
        return;
    }
    blank_information(file);
    let mut at = 0;
    while let Some(found) = find(&file[at..], b"stream") {
        at = file.len() - file[at + found + "stream".len()..].trim_ascii_start().len();
        let rest = &mut file[at..];
        let is_picture = rest.starts_with(&[0xff, 0xd8]);
        if is_picture || rest.starts_with(b"<?xpacket") || rest.starts_with(b"<x:xmpmeta") {
            let Some(length) = find(rest, b"endstream") else { return };
            if is_picture {
                blank_pictures(&mut rest[..length]);
            } else {
                blank_xmp(&mut rest[..length]);
            }
            at += length;
        }
    }
}

/// Empties each revision of the dictionary that holds the author, the title and the keywords.
fn blank_information(file: &mut [u8]) {
    let Some(header) = find_iter(&*file, b"/Info").filter_map(|at| referred_header(&file[at + 5..])).last() else {
        return;
    };
    let mut at = 0;
    while let Some(found) = find(&file[at..], header.as_bytes()) {
        let is_meant = file[..at + found].last().is_some_and(u8::is_ascii_whitespace);
        at = file.len() - file[at + found + header.len()..].trim_ascii_start().len();
        let Some(length) = find(&file[at..], b"endobj") else { return };
        let end = at + file[at..at + length].trim_ascii_end().len();
        // A typed dictionary is another object with that number, as in an attached PDF.
        if is_meant
            && let [b'<', b'<', entries @ .., b'>', b'>'] = &mut file[at..end]
            && find(entries, b"/Type").is_none()
        {
            entries.fill(b' ');
        }
        at += length;
    }
}

/// `7 0 obj` for a text that begins with `7 0 R`.
fn referred_header(text: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(&text[..text.len().min(32)]);
    let (number, generation) = text.split_once('R')?.0.trim().split_once(' ')?;
    Some(format!("{} {} obj", number.parse::<u32>().ok()?, generation.parse::<u16>().ok()?))
}

/// Leaves a packet without properties.
fn blank_xmp(packet: &mut [u8]) {
    if let Some((from, to)) = find(packet, b"<rdf:Description").zip(rfind(packet, b"</rdf:RDF>"))
        && let Some(properties) = packet.get_mut(from..to)
    {
        properties.fill(b' ');
    }
}

/// A phone appends further pictures to a JPEG file, each with its own metadata.
fn blank_pictures(stream: &mut [u8]) {
    let mut at = 0;
    while let Some(found) = find(&stream[at..], &[0xff, 0xd8, 0xff]) {
        at = blank_segments(stream, at + found + 2);
    }
}

/// Returns where a picture's headers end.
fn blank_segments(file: &mut [u8], mut at: usize) -> usize {
    while let Some(&[0xff, marker @ (0xc0..=0xcf | 0xdb..=COMMENT), high, low]) = file[at..].first_chunk::<4>() {
        let end = at + 2 + usize::from(u16::from_be_bytes([high, low]));
        let Some(content) = file.get_mut(at + 4..end) else { break };
        if matches!(marker, APP1 | APP13 | COMMENT) {
            content.fill(0);
            file[at + 1] = COMMENT;
        }
        at = end;
    }
    at
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_documents_own_metadata_is_blanked() {
        for (before, hidden, after) in [
            ("\n17 0 obj<</A 1>>endobj\n7 0 obj\n<<", "/Author(Li)", ">>\nendobj <</Info 7 0 R>>"),
            ("stream\n<?xpacket?><rdf:RDF>", "<rdf:Description GPS='1'/>", "</rdf:RDF>endstream"),
            ("\n7 0 obj<</Type/Page>>endobj", "", "/Info 7 0 R /Info"),
        ] {
            let mut file = [before, hidden, after].concat().into_bytes();
            super::blank_metadata(&mut file);
            assert_eq!(file, format!("{before}{}{after}", " ".repeat(hidden.len())).into_bytes());
        }
    }

    #[test]
    fn only_the_metadata_of_an_unsigned_documents_pictures_is_blanked() {
        let pdf = |start: &str, segment: &[u8]| {
            [start.as_bytes(), b"\xff\xd8\xff\xe0\0\x03J".as_slice(), segment, b"\xff\xda\0\x02endstream".as_slice()]
                .concat()
        };
        let (located, blank, cut) = (b"\xff\xe1\0\x05GPS", b"\xff\xfe\0\x05\0\0\0", b"\xff\xe1\x7f\x05GPS");
        for (start, given, expected) in [
            ("stream\r\n", located, blank),
            ("stream\nendstream stream\n", located, blank),
            ("/ByteRange stream\n", located, located),
            ("stream\nx", located, located),
            ("stream\n", b"\xff\xed\0\x05GPS", blank),
            ("stream\n", b"\xff\xfe\0\x05GPS", blank),
            ("stream\n", cut, cut),
        ] {
            let mut file = pdf(start, given.as_slice());
            super::blank_metadata(&mut file);
            assert_eq!(file, pdf(start, expected.as_slice()), "{start}");
        }
    }
}
