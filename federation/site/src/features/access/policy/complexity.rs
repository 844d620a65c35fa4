//! Bounds the depth of Cedar text before it is parsed. The parser recurses, and any member can propose a text.

use crate::message;

const NESTING_MAX: usize = 12;
/// A chain of operators becomes a tree of that depth.
const OPERATORS_MAX: usize = 100;

/// The text without comments and the contents of strings. Line breaks stay.
fn code_of(text: &str) -> String {
    let (mut code, mut chars) = (String::new(), text.chars().peekable());
    while let Some(c) = chars.next() {
        match c {
            '/' if chars.peek() == Some(&'/') => while chars.next_if(|c| !matches!(c, '\n' | '\r')).is_some() {},
            '"' => {
                while let Some(inner) = chars.next().filter(|inner| *inner != '"') {
                    let inner = if inner == '\\' { chars.next() } else { Some(inner) };
                    code.extend(inner.filter(|inner| *inner == '\n'));
                }
            }
            _ => code.push(c),
        }
    }
    code
}

/// An error is a text for the author.
pub(super) fn check(text: &str) -> Result<(), String> {
    let (mut line, mut depth, mut branches, mut operators) = (1, 0usize, 0, 0);
    let (mut word, mut previous) = (String::new(), ' ');
    for c in code_of(text).chars() {
        if c.is_ascii_alphabetic() || c == '_' {
            word.push(c);
            continue;
        }
        match std::mem::take(&mut word).as_str() {
            "if" => branches += 1,
            "when" | "unless" => operators += 1,
            _ => {}
        }
        match c {
            '\n' => line += 1,
            '(' | '{' => depth += 1,
            '[' => (depth, operators) = (depth + 1, operators + 1),
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            '&' | '|' if previous == c => operators += 1,
            '.' | '+' | '-' | '*' | '!' => operators += 1,
            ';' if depth == 0 => (branches, operators) = (0, 0),
            _ => {}
        }
        previous = c;
        if depth + branches > NESTING_MAX || operators > OPERATORS_MAX {
            return Err(message!(
                "line {line}: a rule may have at most {NESTING_MAX} nested brackets and branches, and {OPERATORS_MAX} \
                 operators; divide it into several rules"
            )
            .carried());
        }
    }
    Ok(())
}
