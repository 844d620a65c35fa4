//! Parses the bytes of `tessera.toml`, and traces errors to their line and to what editors and input methods do.

use tessera_site::message;
use tessera_site::text::Message;

use super::{Config, ConfigError};

pub fn parse(bytes: &[u8]) -> Result<Config, String> {
    let text = decode(bytes).map_err(Message::carried)?;
    let config: Config = toml::from_str(&text).map_err(|error| syntax_error(&text, &error).carried())?;
    config.validate().map_err(|error| value_error(&text, &error).carried())?;
    Ok(config)
}

/// A first line that can be translated, and then the parser's own words, which show the place.
fn syntax_error(text: &str, error: &toml::de::Error) -> Message {
    let Some(span) = error.span() else { return Message::of(error) };
    let line = line_at(text.as_bytes(), span.start);
    let marked = text.get(span).filter(|marked| !marked.contains('\n'));
    let hint = text.lines().nth(line - 1).and_then(outside_strings).or_else(|| lookalike_in(marked?));
    let cause = match (hint, marked.filter(|_| error.message().starts_with("unknown field"))) {
        (Some(hint), _) => message!("line {line} has {hint}"),
        (None, Some(key)) => message!("line {line} has the unknown setting {key}: check its spelling and its section"),
        (None, None) => message!("line {line} has an error: correct the place that is marked below"),
    };
    message!("{cause}\n{error}")
}

fn value_error(text: &str, error: &ConfigError) -> Message {
    let ConfigError::Invalid { key, why } = error else { return Message::of(error) };
    let fault = message!("{key}: {}", Message::from_stored(why));
    let Some((number, line)) = line_of(text, key) else { return fault };
    match lookalike_in(why).or_else(|| lookalike_in(line.split('#').next()?)) {
        Some(hint) => message!("line {number}: {fault}. The value has {hint}"),
        None => message!("line {number}: {fault}"),
    }
}

/// Reads UTF-8 and UTF-16. Legacy encodings can only be guessed, and a wrong guess would put a garbled hospital name
/// into the ledger for good.
fn decode(bytes: &[u8]) -> Result<String, Message> {
    let guessed = tessera_table::decode_text(bytes).map_err(|_| message!("the file is not text"))?;
    if bytes.contains(&0) {
        return match guessed.find(['\0', char::REPLACEMENT_CHARACTER]) {
            Some(at) => Err(message!("line {} is damaged; save the file as UTF-8", line_at(guessed.as_bytes(), at))),
            None => Ok(guessed),
        };
    }
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    // Some GBK text, such as 医院, is also valid UTF-8.
    let mut lines = bytes.split(|byte| *byte == b'\n').zip(guessed.split('\n')).zip(1..);
    match lines.find(|((raw, decoded), _)| *raw != decoded.as_bytes()) {
        None => Ok(guessed),
        Some(((_, decoded), number)) => {
            let is_chinese = decoded.chars().any(|character| character >= '\u{3000}' && character != '\u{fffd}');
            let encoding = if is_chinese { "GBK" } else { "GBK or another ANSI encoding" };
            let says =
                message!("line {number} is not UTF-8; the file seems to be saved in {encoding}: {}", decoded.trim());
            let remedy = message!(
                "Save it as UTF-8 (in Notepad: Save As, Encoding), or convert it with `iconv -f GB18030 -t UTF-8`"
            );
            Err(message!("{says}\n{remedy}"))
        }
    }
}

fn line_at(text: &[u8], offset: usize) -> usize {
    1 + text.iter().take(offset).filter(|byte| **byte == b'\n').count()
}

/// The line that sets `section.key`, if there is exactly one.
fn line_of<'a>(text: &'a str, key: &str) -> Option<(usize, &'a str)> {
    let (wanted, key) = key.rsplit_once('.').map_or((None, key), |(section, key)| (Some(section), key));
    let mut section = "";
    let mut lines = (1..).zip(text.lines().map(str::trim)).filter(|&(_, line)| {
        if line.starts_with('[') {
            section = line.trim_start_matches('[').split(']').next().unwrap_or_default().trim();
        }
        wanted.is_none_or(|wanted| wanted == section) && line.split('=').next().map(str::trim) == Some(key)
    });
    lines.next().filter(|_| lines.next().is_none())
}

/// A lookalike where TOML expects its own punctuation. In strings and comments, Chinese punctuation is text.
fn outside_strings(line: &str) -> Option<Message> {
    let mut open: Option<(char, usize)> = None;
    for (at, character) in line.char_indices() {
        match (open, character) {
            (None, '#') => break,
            (None, '"' | '\'') => open = Some((character, at)),
            (None, _) if lookalike(character).is_some() => return lookalike(character),
            (Some((quote, _)), _) if quote == character => open = None,
            _ => {}
        }
    }
    // A string that a curly quote was meant to close.
    line[open?.1..].chars().rev().find_map(lookalike)
}

fn lookalike_in(text: &str) -> Option<Message> {
    text.chars().find_map(lookalike)
}

/// Describes a character that passes for ASCII punctuation, and what to type instead.
fn lookalike(character: char) -> Option<Message> {
    let full_width = || message!("full-width character");
    let (name, ascii) = match character {
        '“' | '”' | '„' | '「' | '」' => (message!("curly quote"), '"'),
        '‘' | '’' => (message!("curly quote"), '\''),
        '\u{ff01}'..='\u{ff5e}' => (full_width(), tessera_policy::half_width(character)),
        '。' => (full_width(), '.'),
        '、' => (full_width(), ','),
        '【' => (full_width(), '['),
        '】' => (full_width(), ']'),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => (message!("dash"), '-'),
        '\u{3000}' => return Some(message!("a full-width space; replace it with an ordinary one")),
        '\u{a0}' | '\u{202f}' => return Some(message!("a no-break space; replace it with an ordinary one")),
        '\u{200b}'..='\u{200f}' | '\u{feff}' => return Some(message!("an invisible character; type the line again")),
        _ => return None,
    };
    Some(message!("the {name} {character} instead of {ascii} (retype it with an English input method)"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "name = \"a\"\n[[site]]\nid = \"aa\"\nlegal_name = \"县医院（“东院”）\" # 备注：测试\n\
                         issuer = \"A\"\n[peer]\nlisten = [\"127.0.0.1:4400\"]\n[core]\nlisten = \"127.0.0.1:4500\"\n";

    #[test]
    fn unicode_encodings_read_like_a_clean_file() {
        let marked = format!("\u{feff}{}", CLEAN.replace('\n', "\r\n"));
        let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        let clean = parse(CLEAN.as_bytes()).expect("clean").to_toml();
        let (little, big) = (utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes));
        for bytes in [little, big, utf16(CLEAN, u16::to_le_bytes), marked.into_bytes()] {
            assert_eq!(parse(&bytes).map(|config| config.to_toml()), Ok(clean.clone()));
        }
    }

    #[test]
    fn gbk_is_named_with_its_line() {
        for (gbk, name) in [(&b"\xcf\xd8\xd2\xbd\xd4\xba"[..], "县医院"), (b"\xd2\xbd\xd4\xba", "医院")] {
            let start = b"name = 'a'\n[[site]]\nid = 'aa'\nissuer = 'A'\nlegal_name = '";
            let why = parse(&[&start[..], gbk, b"'\n"].concat()).expect_err(name);
            assert!(why.starts_with("line 5 is not UTF-8") && why.contains("GBK") && why.contains(name), "{why}");
        }
    }

    #[test]
    fn lookalikes_are_named_with_their_line() {
        for (clean, typed, line, cause) in [
            ("\"aa\"", "“aa”", 3, "curly quote “"),
            ("\"aa\"", "\"aa”", 3, "curly quote ”"),
            ("\"A\"", "‘A’", 5, "curly quote ‘"),
            ("issuer =", "issuer ＝", 5, "full-width character ＝ instead of ="),
            ("issuer =", "issuer\u{3000}=", 5, "full-width space"),
            ("[peer]", "【peer】", 6, "full-width character 【"),
            (":4400", "：4400", 7, "full-width character ："),
            (":4500", "：4500", 9, "full-width character ："),
            (":4400", "", 7, "peer.listen: "),
        ] {
            let why = parse(CLEAN.replace(clean, typed).as_bytes()).expect_err(typed);
            assert!(why.starts_with(&format!("line {line}")) && why.contains(cause), "{typed}: {why}");
        }
    }

    #[test]
    fn typing_errors_are_explained_in_chinese() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for (clean, typed, expected) in [
            ("issuer =", "isuer =", "第 5 行的设置项 isuer 不存在"),
            ("\"aa\"", "“aa”", "第 3 行含有中文引号 “"),
            ("\"aa\"", "aa", "第 3 行有误"),
            (":4500", ":4400", "端口 4400 已被"),
        ] {
            std::fs::write(&file, CLEAN.replace(clean, typed)).expect("written");
            let why = crate::say::coded(&Config::read(file.path()).expect_err(typed).into()).chinese();
            assert!(why.contains(expected), "{why}");
        }
    }
}
