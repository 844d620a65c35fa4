//! Reads delimited text as rows.
//!
//! The `csv` crate is not used, because it reads an unclosed quote as one field that runs over all later rows, and its
//! separators are single bytes.

use std::collections::VecDeque;
use std::io::{BufReader, Read, Seek};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::encoding::{self, Transcoder};
use crate::fields::{self, Division};
use crate::lines::ByteLines;
use crate::{COLUMNS_MAX, Cell, Input, LINE_BYTES_MAX, Options, Row, TableError, Visitor};

/// Lines that decide the separator.
const SAMPLE_LINES: usize = 200;
/// Line breaks in the quoted cells of one row.
const QUOTED_BREAKS_MAX: usize = 100;
const MARKUP_STARTS: [&str; 9] =
    ["<!doctype", "<html", "<head", "<meta", "<style", "<table", "<div", "<?xml", "mime-version:"];

pub(crate) struct TextFile {
    input: Box<dyn Input>,
    encoding: &'static Encoding,
    separator: Option<char>,
}

impl TextFile {
    /// `start` holds the first bytes of `input`.
    pub(crate) fn open(mut input: Box<dyn Input>, start: &[u8], options: &Options) -> Result<Self, TableError> {
        let named = |label: &String| {
            Encoding::for_label_no_replacement(label.as_bytes()).ok_or(TableError::UnknownEncoding(label.clone()))
        };
        let known = encoding::from_start(start).or(options.encoding.as_ref().map(named).transpose()?);
        check_is_text(&known.unwrap_or(UTF_8).decode(start).0)?;
        let encoding = known.map_or_else(|| encoding::detect(&mut input), Ok)?;
        Ok(Self { input, encoding, separator: options.separator })
    }

    pub(crate) fn read(&mut self, visit: &mut Visitor<'_>) -> Result<(), TableError> {
        self.input.rewind()?;
        let (input, encoding): (Box<dyn Read + '_>, _) = match self.encoding {
            wide if wide == UTF_16LE || wide == UTF_16BE => (Box::new(Transcoder::new(&mut self.input, wide)), UTF_8),
            narrow => (Box::new(&mut self.input), narrow),
        };
        let mut lines = Lines { bytes: ByteLines::new(BufReader::new(input)), encoding, ahead: VecDeque::new() };
        let division = lines.division(self.separator)?;
        while let Some(row) = lines.next_row(&division)? {
            if row.cells.len() > COLUMNS_MAX {
                return Err(TableError::TooManyColumns { line: row.line });
            }
            if row.width() > 0 && visit(&row).is_break() {
                break;
            }
        }
        Ok(())
    }
}

fn check_is_text(start: &str) -> Result<(), TableError> {
    let start = start.trim_start().to_ascii_lowercase();
    if MARKUP_STARTS.iter().any(|markup| start.starts_with(markup)) {
        return Err(TableError::Unsupported("a web page or an XML document"));
    }
    // Some exports pad cells with a few zero bytes.
    let is_binary = |c: &char| c.is_control() && !matches!(c, '\t' | '\r' | '\n' | '\u{c}' | '\u{1a}');
    let binary = start.chars().filter(is_binary).count();
    if start.starts_with("%pdf") || binary * 16 > start.len() {
        return Err(TableError::NotText);
    }
    Ok(())
}

/// Decoded lines, with lookahead.
struct Lines<R> {
    bytes: ByteLines<BufReader<R>>,
    encoding: &'static Encoding,
    ahead: VecDeque<(u64, String)>,
}

impl<R: Read> Lines<R> {
    /// Reads ahead until `count` lines are waiting or the file ends.
    fn fill(&mut self, count: usize) -> Result<(), TableError> {
        while self.ahead.len() < count {
            let Some((number, line)) = self.bytes.next_line()? else { break };
            self.ahead.push_back((number, encoding::decode(line, self.encoding)));
        }
        Ok(())
    }

    fn division(&mut self, given: Option<char>) -> Result<Division, TableError> {
        self.fill(SAMPLE_LINES)?;
        let declared = self.ahead.front().and_then(|(_, line)| fields::declared_separator(line));
        if declared.is_some() {
            self.ahead.pop_front();
        }
        let lines = self.ahead.iter().map(|(_, line)| line.as_str());
        let sample: Vec<&str> = lines.filter(|line| !line.starts_with('#')).collect();
        Ok(given.or(declared).map_or_else(|| Division::best(&sample), |separator| Division::of(&sample, separator)))
    }

    fn next_row(&mut self, division: &Division) -> Result<Option<Row>, TableError> {
        self.fill(1)?;
        let Some((line, text)) = self.ahead.pop_front() else { return Ok(None) };
        let row = |fields: fields::Fields<'_>| {
            let cells = fields.values.iter().map(|value| Cell::from_text(value)).collect();
            Some(Row { line, cells, has_unclosed_quote: fields.is_open })
        };
        let fields = fields::split(&text, division.separator);
        let joined = if fields.is_open { self.join_quoted(&text, division)? } else { None };
        Ok(match joined {
            Some(record) => row(fields::split(&record, division.separator)),
            None => row(fields),
        })
    }

    /// Takes the lines that continue `first` up to its closing quote. It takes none if the quote is never closed, or
    /// if they are rows of their own.
    fn join_quoted(&mut self, first: &str, division: &Division) -> Result<Option<String>, TableError> {
        let is_whole_row = |line: &str| line.matches(division.separator).count() >= division.per_line.max(1);
        let mut record = first.to_owned();
        for taken in 1..=QUOTED_BREAKS_MAX {
            self.fill(taken)?;
            let Some((_, line)) = self.ahead.get(taken - 1) else { break };
            let is_own_row = is_whole_row(line) && (is_whole_row(first) || !line.contains('"'));
            if is_own_row || record.len() + line.len() > LINE_BYTES_MAX {
                break;
            }
            record.extend(["\n", line]);
            if !line.contains('"') {
                continue;
            }
            let fields = fields::split(&record, division.separator);
            if fields.has_stray_quote {
                break;
            }
            if !fields.is_open {
                self.ahead.drain(..taken);
                return Ok(Some(record));
            }
        }
        Ok(None)
    }
}
