//! Finds dates, telephone numbers, ages and initials in a short text.
//!
//! The form decides wherever it can, because a common text that is missing on one day of the year hints at that day.
//! Only what could also be technique, such as `2.5` or `64`, is compared with the patient's own values.

use super::KnownValues;
use super::description::{has_personal_number, is_kernel};
use super::vocabulary::{is_in, is_technical};
use crate::Day;
use crate::mapping::narrow;

const MONTHS: &str = "january february march april may june july august september october november december";
const UNITS: &str = "mm cm kv kvp kev ma mas ml ms min s ns t i";
/// Whole names of kernels and sequences that look like initials.
const SHORT_NAMES: &str = "ya yb yc yd ye yf ua ub uc ea eb ec ca cb cd sa sb ir gr";
const SEX_AND_AGE: &str = "m f male female age aged y yo yr yrs year years 男 女 性 龄 岁 歲";

/// Digits, Latin letters in lower case, or one other letter.
#[derive(Default)]
struct Token {
    /// The punctuation before it.
    gap: String,
    text: String,
    is_setting: bool,
}

impl Token {
    fn number(&self) -> Option<u32> {
        self.text.parse().ok().filter(|_| !self.is_setting)
    }
}

fn digit(numeral: char) -> Option<char> {
    "〇零幺一二三四五六七八九".chars().zip("001123456789".chars()).find(|it| it.0 == numeral).map(|it| it.1)
}

fn with_ascii_digits(text: &str) -> String {
    let (mut plain, mut is_after_digit) = (String::new(), false);
    let mut rest = text.chars().peekable();
    while let Some(it) = rest.next() {
        if it == '十' {
            plain.extend((!is_after_digit).then_some('1'));
            plain.extend(rest.peek().copied().and_then(digit).is_none().then_some('0'));
        } else {
            plain.push(digit(it).unwrap_or_else(|| narrow(it)));
        }
        is_after_digit = digit(it).is_some();
    }
    plain
}

fn tokens(text: &str) -> Vec<Token> {
    let (mut all, mut gap, mut last) = (Vec::<Token>::new(), String::new(), ' ');
    for it in with_ascii_digits(&text.replace("十二指肠", "肠")).chars() {
        let continues =
            matches!((last, it), ('0'..='9', '0'..='9') | ('a'..='z', 'a'..='z') | ('A'..='Z', 'A'..='Z' | 'a'..='z'));
        let lower = it.to_ascii_lowercase();
        match all.last_mut() {
            Some(token) if continues => token.text.push(lower),
            _ if it.is_alphanumeric() => {
                all.push(Token { gap: std::mem::take(&mut gap), text: lower.into(), is_setting: false });
            }
            _ => gap.push(it),
        }
        last = it;
    }
    let mut at = 0;
    while at < all.len() {
        let length = setting_length(&all[at..]);
        all[at..at + length].iter_mut().for_each(|it| it.is_setting = true);
        at += length.max(1);
    }
    all
}

/// How many of the first tokens make up a setting, a kernel, a tracer or a sequence's name.
fn setting_length(tokens: &[Token]) -> usize {
    let is_count =
        |it: &str, digits| it.len() <= digits && it.parse::<u32>().is_ok() && (it == "0" || !it.starts_with('0'));
    let parts = Vec::from_iter(tokens.iter().take(7).map(|it| (it.gap.as_str(), it.text.as_str())));
    let word = 1 + parts[1..].iter().take_while(|it| it.0.is_empty()).count();
    match parts[..] {
        // Siemens appends the echo train's length: `*tse2d1_15`.
        [_, ("", "2" | "3"), ("", "d"), ..] if parts[1..word].iter().all(|it| it.1.len() <= 3) => {
            let has_unit = parts.get(word + 1).is_some_and(|it| it.1 == "ns");
            word + usize::from(!has_unit && parts.get(word).is_some_and(|it| it.0 == "_" && is_count(it.1, 3)))
        }
        _ if is_kernel(&String::from_iter(parts[..word].iter().map(|it| it.1))) => word,
        [(_, "ep" | "re"), ("_", "b"), ..] => 1,
        [("#", count), ..] if is_count(count, 3) => 1,
        [(_, "b"), ("" | "=", count), ..] | [(_, "psma" | "fapi"), (_, count), ..] if is_count(count, 5) => 2,
        [(_, "t" | "c" | "l" | "s" | "p"), ("", count), ..] if is_count(count, 1) => 2,
        [(_, "18"), ("", "f"), ("-" | "]", _), ..]
        | [(_, "99"), ("", "m"), (_, "tc"), ..]
        | [(_, "tc"), (_, "99"), ..]
        | [(_, "2" | "3" | "4"), ("", "d"), ..] => 2,
        [(_, whole), (".", _), ("", unit) | (" ", unit @ "mm"), ..] if is_count(whole, 2) && is_in(UNITS, unit) => 3,
        [(_, count), ("", unit) | (" ", unit @ "mm"), ..] if is_count(count, 4) && is_in(UNITS, unit) => 2,
        _ => 0,
    }
}

fn is_day_and_month(one: u32, other: u32) -> bool {
    (1..=12).contains(&one.min(other)) && one.max(other) <= 31
}

/// Each two neighbours, in both orders.
fn neighbours(tokens: &[Token]) -> impl Iterator<Item = (&Token, &Token)> {
    tokens.windows(2).flat_map(|it| [(&it[0], &it[1]), (&it[1], &it[0])])
}

fn has_any_date(tokens: &[Token]) -> bool {
    let is_month = |word: &str| word.len() >= 3 && MONTHS.split(' ').any(|it| it.starts_with(word));
    let is_compact = |it: u32| (2001..2048).contains(&it) || (it != 1024 && is_day_and_month(it / 100, it % 100));
    // A slice may be 2.5 or 1.25 thick.
    let is_plain = |(one, other): (u32, u32)| is_day_and_month(one, other) && one.max(other) > 12 && other != 25;
    tokens.iter().any(|it| it.text.len() == 4 && it.number().is_some_and(is_compact))
        || tokens.windows(2).any(|it| it[0].number().zip(it[1].number()).is_some_and(is_plain))
        || neighbours(tokens)
            .any(|(word, day)| is_month(&word.text) && (day.number().is_some() || is_in("st nd rd th of", &day.text)))
}

fn has_day(tokens: &[Token], day: Day) -> bool {
    let full = day.compact().parse::<u32>().unwrap_or(0);
    let (year, month, date) = (full / 10_000, full / 100 % 100, full % 100);
    let short = year % 100;
    let joined = [format!("{month}{date}"), format!("{month}{date:02}"), format!("{date}{month}")];
    let is_spelling = |text: &str| {
        joined.iter().any(|it| {
            (text.len() > 2 && text == it) || text == format!("{short}{it}") || text == format!("{it}{short}")
        })
    };
    tokens.iter().any(|it| it.number().is_some_and(|number| number == year || is_spelling(&it.text)))
        || neighbours(tokens).any(|(one, other)| {
            one.number() == Some(date) && (other.number() == Some(month) || is_in("日 号 號 月 th", &other.text))
        })
}

fn starts_with_telephone(tokens: &[Token]) -> bool {
    let (mut digits, mut is_round) = (String::new(), true);
    tokens.iter().take_while(|it| it.number().is_some()).any(|group| {
        digits.push_str(&group.text);
        // Lists of b-values and windows are round.
        is_round &= group.text.ends_with('0');
        let is_mobile = digits.len() == 11 && matches!(digits.as_bytes(), [b'1', b'3'..=b'9', ..]);
        is_mobile || (digits.len() >= 7 && !is_round)
    })
}

/// What a text about one examination must not give away.
pub struct Clues<'a> {
    known: &'a KnownValues,
    days: Vec<Day>,
    age_years: Option<u32>,
}

impl<'a> Clues<'a> {
    pub fn new(known: &'a KnownValues, days: Vec<Day>, age_years: Option<u32>) -> Self {
        Self { known, days, age_years }
    }

    pub fn occur_in(&self, text: &str) -> bool {
        let tokens = tokens(text);
        has_personal_number(text)
            || has_any_date(&tokens)
            || (tokens.iter().any(|it| it.number().is_some()) && self.days.iter().any(|it| has_day(&tokens, *it)))
            || (0..tokens.len()).any(|at| starts_with_telephone(&tokens[at..]))
            || self.has_age(&tokens)
            || self.has_initials(&tokens)
    }

    /// The same for the name of a kernel or a sequence.
    pub fn occur_in_name(&self, text: &str) -> bool {
        !is_in(SHORT_NAMES, &text.to_ascii_lowercase()) && self.occur_in(text)
    }

    fn has_age(&self, tokens: &[Token]) -> bool {
        // The traditional count is a year ahead. A bare digit is an index.
        let is_own = |number: u32| number > 9 && self.age_years.is_some_and(|it| number == it || number - 1 == it);
        tokens.iter().filter_map(Token::number).any(is_own)
            || neighbours(tokens).any(|(count, word)| {
                // `18F` is also a nuclide, and `M0` a calibration image.
                let is_age = |it: u32| (1..120).contains(&it) && (it, word.text.as_str()) != (18, "f");
                count.number().is_some_and(is_age) && !word.is_setting && is_in(SEX_AND_AGE, &word.text)
            })
    }

    fn has_initials(&self, tokens: &[Token]) -> bool {
        let mut runs = (1..=4).flat_map(|length| tokens.windows(length));
        runs.any(|run| {
            run.iter().all(|it| !it.is_setting && (run.len() == 1 || it.text.len() == 1)) && {
                let word = String::from_iter(run.iter().map(|it| it.text.as_str()));
                self.known.initials.contains(&word) && !is_technical(&word)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known(names: &str) -> KnownValues {
        let mut known = KnownValues::default();
        names.split('|').for_each(|it| known.add_initials(it));
        known
    }

    #[test]
    fn a_date_a_telephone_number_an_age_and_initials_are_found() {
        let known = known("zhang wei|WANG^JIANGUO");
        let clues = Clues::new(&known, ["20240517", "20240603"].into_iter().filter_map(Day::parse).collect(), Some(64));
        let personal = "chest 17May24|May 17th|17th of May|CT 0517|CT1705|CT 5.17|17/5|CT 517|24517|CT 6.3|十七号|五一七|\
            ＣＴ０５１７|T2 2024|t2_tse_tra_p2_0517|*fl3d1_0517|胸部 138-1234-5678|(0571) 8765 4321|876-4321|chest 64M|\
            F/45|男六十四|chest 64|age 7|chest ZW|t1_vibe_zw|chestZW|Z.W.|胸部wz|WJG1|JGW";
        for text in personal.split('|') {
            assert!(clues.occur_in(text) && clues.occur_in_name(text), "{text}");
        }
        let plain = "坏死|十二指肠|Segment 1|L4-5|chest insp 1.25|18F-FET|18F-PSMA-1007|Tc-99m|ASL M0|DWI 50 400 800|\
            O-MAR 3mm|HR 1024|delay 64s|chest LW";
        for text in plain.split('|') {
            assert!(!clues.occur_in(text), "{text}");
        }
    }

    #[test]
    fn a_real_name_stays_for_every_day_and_age() {
        let known = known("yang bo|fang li|e ping|bai rui|feng chao|ni shan");
        let names = "*ep_b1005#12|ep_b0|*re_b800t|*tse2d1_15|*tfl3d1_16ns|epfid2d1_64|*epse2d1_128|*fl2d1|*fldyn3d1|\
            *spc_314ns|*tir2d1rr15|B31f|Br64|FC18|YB|3|B_SOFT_C|OSEM3D 3i21s";
        for count in 0..366 {
            let clues = Clues::new(&known, vec![Day::at(0, 0).plus(19_723 + count)], Some(count.unsigned_abs()));
            names.split('|').for_each(|text| assert!(!clues.occur_in_name(text), "{text} {count}"));
        }
    }
}
