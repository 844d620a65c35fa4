//! Detects the encoding of a text file and decodes its lines.

use std::io::{self, BufReader, Read};

use encoding_rs::{Decoder, Encoding, GB18030, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::TableError;
use crate::lines::ByteLines;

/// Lines with non-ASCII bytes that decide the encoding.
const SAMPLE_LINES: u32 = 1_000;

/// The encoding that the start of a file shows: by a byte order mark, or by the zero bytes of UTF-16.
pub(crate) fn from_start(start: &[u8]) -> Option<&'static Encoding> {
    if let Some((encoding, _)) = Encoding::for_bom(start) {
        return Some(encoding);
    }
    // Separators and digits make up much of any table.
    let is_mostly = |ascii: usize| {
        let is_ascii = |unit: &&[u8; 2]| unit[1 - ascii] == 0 && (b'\t'..=b'~').contains(&unit[ascii]);
        start.as_chunks().0.iter().filter(is_ascii).count() * 5 > start.len()
    };
    [(0, UTF_16LE), (1, UTF_16BE)].into_iter().find(|(ascii, _)| is_mostly(*ascii)).map(|(_, encoding)| encoding)
}

/// Chooses between UTF-8, GB18030 and Windows-1252 by a vote of the lines, so that one damaged line decides nothing.
pub(crate) fn detect(input: impl Read) -> Result<&'static Encoding, TableError> {
    let mut lines = ByteLines::new(BufReader::new(input));
    let (mut utf8, mut chinese, mut western) = (0, 0, 0);
    while let Some((_, line)) = lines.next_line()? {
        match std::str::from_utf8(line) {
            _ if line.is_ascii() => {}
            Ok(text) if !is_gbk_lookalike(text) => utf8 += 1,
            Err(_) if is_western(line) => western += 1,
            _ => chinese += 1,
        }
        if utf8 + chinese + western == SAMPLE_LINES {
            break;
        }
    }
    Ok(match () {
        () if utf8 >= chinese + western => UTF_8,
        () if western > chinese => WINDOWS_1252,
        () => GB18030,
    })
}

/// Decodes a line. Invalid bytes become the replacement character.
pub(crate) fn decode(line: &[u8], encoding: &'static Encoding) -> String {
    // Files that were joined from several exports can have UTF-8 lines among GBK ones.
    let is_chinese = |c: char| ('\u{4e00}'..='\u{9fff}').contains(&c);
    let is_utf8 = |text: &str| text.chars().all(|c| c.is_ascii() || is_chinese(c));
    match std::str::from_utf8(line) {
        Ok(text) if encoding == UTF_8 || (encoding == GB18030 && is_utf8(text)) => text.to_owned(),
        _ => encoding.decode_without_bom_handling(line).0.into_owned(),
    }
}

/// A run of non-ASCII bytes and the bytes on both sides of it.
struct Run<'a> {
    before: u8,
    bytes: &'a [u8],
    after: u8,
}

fn runs(line: &[u8]) -> impl Iterator<Item = Run<'_>> {
    let mut end = 0;
    line.chunk_by(|a, b| a.is_ascii() == b.is_ascii()).filter_map(move |bytes| {
        let before = line[..end].last().copied().unwrap_or(b' ');
        end += bytes.len();
        (!bytes.is_ascii()).then(|| Run { before, bytes, after: line.get(end).copied().unwrap_or(b' ') })
    })
}

/// Some Chinese names in GBK, such as 郑伟, are also valid UTF-8, where they spell no word.
fn is_gbk_lookalike(text: &str) -> bool {
    let is_hanzi = |run: Run<'_>| {
        let stands_alone = !run.before.is_ascii_alphabetic() && !run.after.is_ascii_alphabetic();
        stands_alone && run.bytes.len() >= 4 && run.bytes.iter().all(|byte| (0xa1..0xe0).contains(byte))
    };
    runs(text.as_bytes()).all(is_hanzi)
}

/// Accented letters stand alone or in pairs inside words, while each Chinese character takes two bytes.
fn is_western(line: &[u8]) -> bool {
    runs(line).all(|Run { before, bytes, after }| match bytes.len() {
        1 => true,
        2 => before.is_ascii_lowercase() || (before.is_ascii_alphabetic() && after.is_ascii_alphabetic()),
        _ => false,
    })
}

/// Converts a stream to UTF-8. It is needed for UTF-16, whose lines cannot be split as bytes.
pub(crate) struct Transcoder<R> {
    input: R,
    decoder: Option<Decoder>,
    output: io::Cursor<Vec<u8>>,
}

impl<R: Read> Transcoder<R> {
    pub(crate) fn new(input: R, encoding: &'static Encoding) -> Self {
        Self { input, decoder: Some(encoding.new_decoder()), output: io::Cursor::default() }
    }
}

impl<R: Read> Read for Transcoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let copied = self.output.read(buffer)?;
            let Some(decoder) = self.decoder.as_mut().filter(|_| copied == 0 && !buffer.is_empty()) else {
                return Ok(copied);
            };
            let mut chunk = [0; 8192];
            let read = self.input.read(&mut chunk)?;
            // Large enough for the whole chunk in any encoding.
            let mut text = vec![0; 4 * chunk.len()];
            let (_, _, written, _) = decoder.decode_to_utf8(&chunk[..read], &mut text, read == 0);
            text.truncate(written);
            self.output = io::Cursor::new(text);
            if read == 0 {
                self.decoder = None;
            }
        }
    }
}
