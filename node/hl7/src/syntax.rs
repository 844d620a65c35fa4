//! A message's delimiters and escape sequences.

use data_encoding::HEXUPPER_PERMISSIVE;

use crate::{Charset, Condition, Fault};

const SKIPPED_SPACES_MAX: usize = 80;
const CHARACTER_BYTES_MAX: usize = 4;
/// Stands for a delimiter that MSH-2 omits. No segment contains it.
const UNUSED: char = '\r';

#[derive(Clone, Copy)]
pub(crate) struct Syntax {
    pub field: char,
    pub component: char,
    pub repetition: char,
    pub escape: char,
    pub subcomponent: char,
    /// Ends a value that the sender has cut, since version 2.7.
    pub truncation: char,
    pub charset: Charset,
}

impl Syntax {
    pub fn of(line: &str, charset: Charset) -> Result<Self, Fault> {
        let Some(rest) = line.strip_prefix("MSH") else {
            let text = "the message must start with MSH; send one message in each frame, in UTF-8 or GBK";
            return Err(Fault::new(Condition::SegmentSequence, "MSH", text));
        };
        let mut characters = rest.chars();
        let field = characters.next().unwrap_or(' ');
        let mut marks: Vec<char> = characters.take_while(|it| *it != field).take(5).collect();
        let truncation = marks.get(4).copied().filter(|it| it.is_ascii_punctuation() && !marks[..4].contains(it));
        marks.truncate(4);
        // A sender that forgets to escape the backslash in its source code loses it.
        if marks == ['^', '~', '&'] {
            marks.insert(2, '\\');
        }
        let is_usable = |(at, mark): (usize, &char)| mark.is_ascii_punctuation() && !marks[..at].contains(mark);
        match marks[..] {
            [component, repetition, ..] if field.is_ascii_punctuation() && marks.iter().enumerate().all(is_usable) => {
                let [escape, subcomponent] = [2_usize, 3].map(|at| marks.get(at).copied().unwrap_or(UNUSED));
                let truncation = truncation.unwrap_or(UNUSED);
                Ok(Self { field, component, repetition, escape, subcomponent, truncation, charset })
            }
            _ => Err(Fault::new(Condition::DataType, "MSH-2", "invalid delimiters; use the standard ones")),
        }
    }

    fn sequence(&self, code: &str) -> Option<String> {
        Some(match code {
            "F" => self.field.into(),
            "S" => self.component.into(),
            "R" => self.repetition.into(),
            "E" => self.escape.into(),
            "T" => self.subcomponent.into(),
            "P" if self.truncation != UNUSED => self.truncation.into(),
            "H" | "N" => String::new(),
            _ => match code.get(..3).filter(|_| code[3..].bytes().all(|it| b"0123456789+- ".contains(&it))) {
                Some(".br" | ".BR" | ".sp" | ".ce") => "\n".into(),
                Some(".sk") => " ".repeat(code[3..].trim().parse().unwrap_or(1).clamp(1, SKIPPED_SPACES_MAX)),
                Some(".in" | ".ti" | ".fi" | ".nf") => String::new(),
                _ => return None,
            },
        })
    }

    /// The text of the `X` sequence that starts `rest`, and what follows. Each byte of a character may have its own.
    fn hexadecimal<'a>(&self, mut rest: &'a str) -> Option<(String, &'a str)> {
        let mut bytes = Vec::new();
        for _ in 0..CHARACTER_BYTES_MAX {
            let (digits, tail) = rest.strip_prefix('X')?.split_once(self.escape)?;
            bytes.extend(HEXUPPER_PERMISSIVE.decode(digits.as_bytes()).ok().filter(|it| !it.is_empty())?);
            if let Some(text) = self.charset.decode(&bytes) {
                // Some senders write line breaks in 16 bits.
                return Some((text.replace('\0', ""), tail));
            }
            rest = tail.strip_prefix(self.escape)?;
        }
        None
    }

    /// An escape character that starts no known sequence stands for itself, as in a file path.
    pub fn unescape(&self, mut rest: &str) -> String {
        let mut text = String::with_capacity(rest.len());
        while let Some((before, after)) = rest.split_once(self.escape) {
            text += before;
            let sequence = after.split_once(self.escape).filter(|(code, _)| code.is_ascii());
            let known = sequence.and_then(|(code, tail)| Some((self.sequence(code)?, tail)));
            rest = match known.or_else(|| self.hexadecimal(after)) {
                Some((meaning, tail)) => {
                    text += &meaning;
                    tail
                }
                None => {
                    text.push(self.escape);
                    after
                }
            };
        }
        text + rest
    }
}

pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            '|' => escaped += r"\F\",
            '^' => escaped += r"\S\",
            '~' => escaped += r"\R\",
            '\\' => escaped += r"\E\",
            '&' => escaped += r"\T\",
            _ if character.is_control() => escaped.push(' '),
            _ => escaped.push(character),
        }
    }
    escaped
}
