//! Name, sex and birth date, and whether two statements of them can speak of one person (DESIGN section 8).
//!
//! Only a contradiction counts: what one side doesn't say, or says in another script, is no disagreement. So
//! `ZHANG^SAN` beside 张三 stops nothing, while 李四 beside 张三 does.
//!
//! Everything here is personal data and redacts itself in `Debug`; a [`Disagreement`] names the field, never the
//! values.

use crate::folding::fold;
use crate::unknown_patient::NamePattern;
use crate::{BirthDate, CalendarDate};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Longest name that is read: PS3.5 gives each of three groups 64 characters.
const NAME_CHARS_MAX: usize = 194;
/// Fewer Latin letters beside Chinese characters are a suffix, such as a twin's `A`, and not a transliteration.
const TRANSLITERATION_LETTERS_MIN: usize = 4;
const TITLES: [&str; 6] = ["MR", "MRS", "MS", "MISS", "DR", "PROF"];
/// Devices write this year, or an earlier one, when the birth date is unknown.
const UNKNOWN_BIRTH_YEAR: u16 = 1900;

numbered! {
    /// Patient's sex (0010,0040). Only male and female can contradict each other.
    pub enum Sex ("sex") {
        Male = 1 "male",
        Female = 2 "female",
        Other = 3 "other",
    }
}

impl Sex {
    /// Reads DICOM's `M F O`, the codes of GB/T 2261.1 (`1 2`, with `0 9` for unknown) or 男 女. Unknown is none.
    pub fn read(text: &str) -> Option<Self> {
        match fold(text).to_ascii_uppercase().as_str() {
            "M" | "1" | "男" | "MALE" => Some(Self::Male),
            "F" | "2" | "女" | "FEMALE" => Some(Self::Female),
            "O" | "OTHER" => Some(Self::Other),
            _ => None,
        }
    }
}

/// A patient's name as one or more spellings (alphabetic, ideographic, phonetic), each as sorted parts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct PersonName {
    written: String,
}

impl PersonName {
    /// Reads a decoded DICOM person name (`ZHANG^SAN=张^三`) or a plain one. An empty name is none.
    pub fn read(text: &str) -> Option<Self> {
        let bounded: String = text.chars().take(NAME_CHARS_MAX).collect();
        let mut written = fold(&bounded);
        written.make_ascii_uppercase();
        written.chars().any(char::is_alphanumeric).then_some(Self { written })
    }

    /// The name in clear, upper-cased and width-folded.
    pub fn reveal(&self) -> &str {
        &self.written
    }

    fn spellings(&self) -> impl Iterator<Item = Spelling> + '_ {
        self.written.split('=').flat_map(split_scripts).filter_map(|group| Spelling::read(&group))
    }

    /// Whether the names contradict: comparable spellings exist and none of them agree.
    pub fn contradicts(&self, other: &Self) -> bool {
        let mut comparable = false;
        for mine in self.spellings() {
            for theirs in other.spellings().filter(|theirs| theirs.script == mine.script) {
                if mine.agrees(&theirs) {
                    return false;
                }
                comparable = true;
            }
        }
        comparable
    }
}

/// Splits `ZHANG SAN 张三` into its two spellings.
fn split_scripts(group: &str) -> Vec<String> {
    let letters = group.chars().filter(char::is_ascii_alphabetic).count();
    if letters < TRANSLITERATION_LETTERS_MIN || !group.chars().any(is_ideograph) {
        return vec![group.to_owned()];
    }
    vec![group.replace(is_ideograph, " "), group.replace(|c: char| c.is_ascii_alphabetic(), " ")]
}

/// Chinese characters, and the other East Asian scripts.
pub(crate) fn is_ideograph(character: char) -> bool {
    character >= '\u{2E80}' && character.is_alphabetic()
}

/// Only spellings in the same script can be compared.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Script {
    Ascii,
    Ideographic,
    Other,
}

/// One spelling, reduced to what may be compared.
struct Spelling {
    script: Script,
    parts: Vec<String>,
}

impl Spelling {
    fn read(group: &str) -> Option<Self> {
        // Pinyin's ü is written as V, YU or U.
        let without_umlaut =
            |part: &str| part.replace("LV", "LU").replace("LYU", "LU").replace("NV", "NU").replace("NYU", "NU");
        let parts = group.split(|c: char| !c.is_alphanumeric()).filter(|part| !part.is_empty());
        let parts: Vec<String> = parts.map(without_umlaut).collect();
        let script = match parts.concat() {
            joined if joined.is_ascii() => Script::Ascii,
            joined if joined.chars().any(is_ideograph) => Script::Ideographic,
            _ => Script::Other,
        };
        (!parts.is_empty()).then_some(Self { script, parts })
    }

    /// Given and family name change places between systems, and blanks within a name come and go.
    fn agrees(&self, other: &Self) -> bool {
        let sorted = |spelling: &Self| {
            let mut parts = spelling.parts.clone();
            parts.sort();
            parts
        };
        let is_rotation = |one: &Self, of: &Self| {
            let joined = of.parts.concat();
            (0..one.parts.len()).any(|at| [&one.parts[at..], &one.parts[..at]].concat().concat() == joined)
        };
        is_rotation(self, other)
            || is_rotation(other, self)
            || sorted(self) == sorted(other)
            || self.extends(other)
            || other.extends(self)
    }

    /// Whether this is the other name with initials, a title or an age added: `DOE^JANE^M`, `ZHANG SAN 45Y`.
    fn extends(&self, other: &Self) -> bool {
        let is_addition = |part: &String| {
            let is_age = part.strip_suffix(['Y', 'M', 'D', '岁']).is_some_and(|age| age.parse::<u8>().is_ok());
            is_age || TITLES.contains(&part.as_str()) || (part.len() == 1 && other.parts.len() >= 2)
        };
        let added: Vec<&String> = self.parts.iter().filter(|part| !other.parts.contains(part)).collect();
        other.parts.iter().all(|part| self.parts.contains(part))
            && !added.is_empty()
            && added.into_iter().all(is_addition)
    }
}

impl TryFrom<String> for PersonName {
    type Error = EmptyName;
    fn try_from(text: String) -> Result<Self, EmptyName> {
        Self::read(&text).ok_or(EmptyName)
    }
}

/// A stored name without a letter.
#[derive(Debug, thiserror::Error)]
#[error("the name is empty")]
pub struct EmptyName;

impl From<PersonName> for String {
    fn from(name: PersonName) -> String {
        name.written
    }
}

impl fmt::Debug for PersonName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PersonName(…)")
    }
}

/// What one source says of a patient. Nothing is required: sources are incomplete.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Demographics {
    name: Option<PersonName>,
    sex: Option<Sex>,
    birth_date: Option<BirthDate>,
}

/// A field in which two sources contradict each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disagreement {
    Name,
    Sex,
    BirthDate,
}

impl fmt::Display for Disagreement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Name => "name",
            Self::Sex => "sex",
            Self::BirthDate => "birth date",
        })
    }
}

impl Demographics {
    pub fn new(name: Option<PersonName>, sex: Option<Sex>, birth_date: Option<BirthDate>) -> Self {
        Self { name, sex, birth_date }
    }

    /// Reads the fields as a data set or an export has them; what can't be read counts as not said.
    pub fn read(name: &str, sex: &str, birth_date: &str) -> Self {
        Self { name: PersonName::read(name), sex: Sex::read(sex), birth_date: read_birth_date(birth_date) }
    }

    pub fn name(&self) -> Option<&PersonName> {
        self.name.as_ref()
    }

    pub fn sex(&self) -> Option<Sex> {
        self.sex
    }

    pub fn birth_date(&self) -> Option<BirthDate> {
        self.birth_date
    }

    /// The fields in which the two contradict each other, in a fixed order.
    pub fn disagreements(&self, other: &Self) -> Vec<Disagreement> {
        let name = matches!((&self.name, &other.name), (Some(a), Some(b)) if a.contradicts(b));
        let sex = matches!((self.sex, other.sex), (Some(a), Some(b)) if a != b && a != Sex::Other && b != Sex::Other);
        let birth_date = matches!((self.birth_date, other.birth_date), (Some(a), Some(b)) if a != b);
        [(name, Disagreement::Name), (sex, Disagreement::Sex), (birth_date, Disagreement::BirthDate)]
            .into_iter()
            .filter_map(|(contradicts, field)| contradicts.then_some(field))
            .collect()
    }

    /// Whether the name says that nobody knows who the patient is, as in an emergency.
    pub fn is_unidentified(&self) -> bool {
        NamePattern::of(self.name()) == NamePattern::Unknown
    }

    /// The fields in which `other`, stated under the same identifier, casts doubt on this statement.
    ///
    /// An unidentified patient or a newborn is often examined under a provisional or borrowed identity. Such a
    /// statement can be in doubt itself, but casts no doubt on that of an identified patient.
    pub fn conflicts(&self, other: &Self) -> Vec<Disagreement> {
        let (mine, theirs) = (NamePattern::of(self.name()), NamePattern::of(other.name()));
        if mine == NamePattern::Ordinary && theirs != NamePattern::Ordinary {
            return Vec::new();
        }
        let has_names = mine != NamePattern::Unknown && theirs != NamePattern::Unknown;
        self.disagreements(other).into_iter().filter(|field| has_names || *field != Disagreement::Name).collect()
    }
}

/// Reads `19880202`, and year, month and day with any separators: `1988/2/2`, `1988年2月2日`.
fn read_birth_date(text: &str) -> Option<BirthDate> {
    let folded = fold(text);
    let numbers: Vec<&str> = folded.split(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty()).collect();
    let date = match numbers[..] {
        [year, month, day, ..] if year.len() == 4 => {
            CalendarDate::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)
        }
        [digits, ..] => CalendarDate::parse(digits),
        [] => return None,
    };
    date.ok().filter(|date| date.year() > UNKNOWN_BIRTH_YEAR).map(BirthDate::new)
}

impl fmt::Debug for Demographics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Demographics(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_contradict_or_not() {
        for (a, b, expected) in [
            ("张三", "张三", false),
            ("张^三", "张三", false),
            ("张　三", "张三", false),
            ("张三", "李四", true),
            ("ZHANG^SAN=张^三", "张三", false),
            ("ZHANG^SAN=张^三", "李四", true),
            ("ZHANG^SAN", "张三", false),
            ("Zhang San", "SAN^ZHANG", false),
            ("ZHANGSAN", "zhang san", false),
            ("ZHANG^SAN", "LI^SI", true),
            // One spelling that agrees is enough: transliterations differ.
            ("CHANG^SAN=张^三", "ZHANG^SAN=张^三", false),
            ("阿依·古丽", "阿依古丽", false),
            ("XIAO MING WANG", "WANG^XIAOMING", false),
            ("LV^BU", "LYU^BU", false),
            ("ZHANG SAN 张三", "张三", false),
            ("ZHANG SAN 张三", "ZHANG^SAN", false),
            ("ZHANG SAN 张三", "李四", true),
            ("张三A", "张三B", true),
            ("Doe^Jane", "Doe^Jane^M^Dr", false),
            ("Doe^Jane^A", "Doe^Jane^B", true),
            ("ZHANG SAN 45Y", "ZHANG^SAN", false),
            ("张三 45岁", "张三", false),
            ("WANG XIAO", "WANG XIAO MING", true),
        ] {
            let (a, b) = (PersonName::read(a).unwrap(), PersonName::read(b).unwrap());
            assert_eq!((a.contradicts(&b), b.contradicts(&a)), (expected, expected), "{} {}", a.reveal(), b.reveal());
        }
    }

    #[test]
    fn what_is_not_said_does_not_disagree() {
        use Disagreement::{BirthDate, Name, Sex};
        let full = Demographics::read("张三", "M", "19800101");
        for (other, expected) in [
            (Demographics::default(), vec![]),
            (Demographics::read("张三", "男", "1980-01-01"), vec![]),
            (Demographics::read("", "", "unknown"), vec![]),
            (Demographics::read("", "O", ""), vec![]),
            (Demographics::read("", "", "19000101"), vec![]),
            (Demographics::read("", "", "1980/1/1 0:00"), vec![]),
            (Demographics::read("", "", "1988/2/2"), vec![BirthDate]),
            (Demographics::read("", "", "1988年2月2日"), vec![BirthDate]),
            (Demographics::read("张三", "F", ""), vec![Sex]),
            (Demographics::read("", "1", "19800102"), vec![BirthDate]),
            (Demographics::read("李四", "2", "19900101"), vec![Name, Sex, BirthDate]),
        ] {
            assert_eq!(full.disagreements(&other), expected);
        }
    }

    #[test]
    fn a_provisional_identity_casts_no_doubt_on_an_identified_patient() {
        use Disagreement::{BirthDate, Name, Sex};
        let mother = Demographics::read("王芳", "F", "19900101");
        for (other, doubt_on_mother, doubt_on_other) in [
            (("王芳之子", "M", "20250601"), vec![], vec![Name, Sex, BirthDate]),
            (("无名氏", "M", ""), vec![], vec![Sex]),
            (("Unknown2", "F", "19000101"), vec![], vec![]),
            (("WANG^FANG", "F", ""), vec![], vec![]),
            (("李梅", "F", "19900101"), vec![Name], vec![Name]),
        ] {
            let other = Demographics::read(other.0, other.1, other.2);
            assert_eq!((mother.conflicts(&other), other.conflicts(&mother)), (doubt_on_mother, doubt_on_other));
        }
    }

    #[test]
    fn nothing_prints() {
        let debug = format!("{:?} {:?}", Demographics::read("张三", "M", "19800101"), PersonName::read("张三"));
        assert!(!debug.contains('张') && !debug.contains("1980"), "{debug}");
    }
}
