//! Parses numbers and times as devices write them, including decimal commas and colons.

/// Parses a DS value. Devices with a European locale write `0,25`.
pub fn decimal(text: &str) -> Option<f64> {
    text.trim().replacen(',', ".", 1).parse().ok().filter(|number: &f64| number.is_finite())
}

/// Parses an IS value. A fraction of zeros (`3.0`, `3,00`) is ignored.
pub fn integer(text: &str) -> Option<i64> {
    let text = text.trim();
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    whole.parse().ok().filter(|_| fraction.bytes().all(|digit| digit == b'0'))
}

/// Returns a TM value that has colons or a decimal comma in its standard form, `HHMMSS.FFFFFF`.
pub fn time(text: &str) -> Option<String> {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let (clock, fraction) = text.split_once(['.', ',']).map_or((text, None), |(clock, rest)| (clock, Some(rest)));
    let parts: Vec<&str> = clock.split(':').collect();
    if !parts.iter().copied().chain(fraction).all(is_digits) {
        return None;
    }
    let digits: String = match parts.len() {
        1 => clock.to_owned(),
        2 | 3 if parts.iter().all(|part| part.len() <= 2) => parts.iter().map(|part| format!("{part:0>2}")).collect(),
        _ => return None,
    };
    match fraction {
        Some(fraction) => (digits.len() == 6).then(|| format!("{digits}.{fraction}")),
        None => Some(digits),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals() {
        let table = [
            ("0.25", Some(0.25)),
            ("0,25", Some(0.25)),
            (" -1,5E2", Some(-150.0)),
            (",5", Some(0.5)),
            ("1,000.5", None),
            ("0,5,0,5", None),
            (",", None),
            ("NaN", None),
        ];
        for (text, expected) in table {
            assert_eq!(decimal(text), expected, "{text}");
        }
    }

    #[test]
    fn integers() {
        for (text, expected) in [("+8", Some(8)), ("3,0", Some(3)), ("-3.00", Some(-3)), ("3,5", None), ("", None)] {
            assert_eq!(integer(text), expected, "{text}");
        }
    }

    #[test]
    fn times() {
        let table = [
            ("101500.25", Some("101500.25")),
            ("101500,25", Some("101500.25")),
            ("10:15:00", Some("101500")),
            ("9:05", Some("0905")),
            ("10.15", None),
            ("noon", None),
        ];
        for (text, expected) in table {
            assert_eq!(time(text).as_deref(), expected, "{text}");
        }
    }
}
