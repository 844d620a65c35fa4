//! Removes the metadata of the photographs in a PDF file, in place, so that no offset changes.

use memchr::memmem::find;

const APP1: u8 = 0xe1;
const COMMENT: u8 = 0xfe;

/// Blanks the EXIF and XMP of each stream that is a plain JPEG file. A signed document must stay as it is.
pub(super) fn blank_picture_metadata(file: &mut [u8]) {
    if find(file, b"/ByteRange").is_some() {
        return;
    }
    let mut at = 0;
    while let Some(found) = find(&file[at..], b"stream") {
        at = file.len() - file[at + found + "stream".len()..].trim_ascii_start().len();
        if file[at..].starts_with(&[0xff, 0xd8]) {
            at = blank_segments(file, at + 2);
        }
    }
}

/// Returns where a picture's headers end.
fn blank_segments(file: &mut [u8], mut at: usize) -> usize {
    while let Some(&[0xff, marker @ (0xc0..=0xcf | 0xdb..=COMMENT), high, low]) = file[at..].first_chunk::<4>() {
        let end = at + 2 + usize::from(u16::from_be_bytes([high, low]));
        let Some(content) = file.get_mut(at + 4..end) else { break };
        if marker == APP1 {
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
            ("stream\n", cut, cut),
        ] {
            let mut file = pdf(start, given.as_slice());
            super::blank_picture_metadata(&mut file);
            assert_eq!(file, pdf(start, expected.as_slice()), "{start}");
        }
    }
}
