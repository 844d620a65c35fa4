//! Shifts the dates of an examination, and no others.
//!
//! A date that a recipient can know gives the shift away if it is shifted: a code list's version, a placeholder, the day
//! of a migration. A date of the examination does so if it is not. Which it is never depends on the shift.

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use tessera_clinical::Day;

use super::Recipe;
use super::header::Item;
use super::texts::keyed_number;

/// How far an examination's dates lie apart. A tracer may be given weeks before the scan.
const NEAR_DAYS: i32 = 31;
/// Stands for a removed date, because its element may require a value.
const NO_DATE: &str = "19000101";
const DAY_SECONDS: u64 = 86_400;
const VERSIONS: [Tag; 2] = [tags::CONTEXT_GROUP_VERSION, tags::CONTEXT_GROUP_LOCAL_VERSION];
const SERIES_DATES: [Tag; 4] =
    [tags::SERIES_DATE, tags::ACQUISITION_DATE, tags::ACQUISITION_DATE_TIME, tags::CONTENT_DATE];

pub struct Dates<'a> {
    recipe: &'a Recipe<'a>,
    /// `None` if the image has only placeholders.
    study: Option<Day>,
    series: Option<Day>,
    pub removed: u32,
}

/// What programs write for an unknown date, and where clocks start after a reset.
fn is_placeholder(day: Day) -> bool {
    let month = day.month();
    !(199_001..209_901).contains(&month) || month == 200_001 || (month <= 201_001 && day.compact().ends_with("0101"))
}

fn is_near(day: Day, other: Option<Day>) -> bool {
    other.is_some_and(|it| day.since(it).abs() <= NEAR_DAYS)
}

/// How a date may be written inside a number.
fn spellings(day: Day) -> [String; 4] {
    let full = day.compact();
    let (year, month, date) = (&full[..4], &full[4..6], &full[6..]);
    [[year, month, date], [date, month, year], [month, date, year], [&year[2..], month, date]].map(|it| it.concat())
}

impl<'a> Dates<'a> {
    pub fn of(top: &Item, recipe: &'a Recipe<'a>) -> Self {
        let day = |tag: Tag| Day::parse(top.text(tag).replace(['.', '-'], "").get(..8)?);
        let stated = [tags::STUDY_DATE].into_iter().chain(SERIES_DATES);
        let study = stated.filter_map(day).find(|it| !is_placeholder(*it));
        Self { recipe, study, series: SERIES_DATES.into_iter().find_map(day), removed: 0 }
    }

    /// The true days of the study and the series.
    pub fn days(&self) -> Vec<Day> {
        self.study.into_iter().chain(self.series.filter(|it| !is_placeholder(*it))).collect()
    }

    /// A series that is dated apart from its study moves to 1900 as a whole, so that a tracer's decay stays right.
    fn moved(&self, day: Day) -> Option<Day> {
        match self.series.filter(|it| is_near(day, Some(*it))) {
            Some(series) if !is_near(series, self.study) => Some(Day::parse(NO_DATE)?.plus(day.since(series))),
            Some(_) => Some(day.plus(self.recipe.shift_days)),
            None => is_near(day, self.study).then(|| day.plus(self.recipe.shift_days)),
        }
    }

    /// Some devices give the present day as a code list's version.
    fn is_version(&self, day: Day) -> bool {
        self.study.is_some_and(|it| day < it)
            && self.moved(day).is_none()
            && !self.recipe.known.occur_in(&day.compact())
    }

    /// `None` if it is no date.
    pub fn date(&mut self, tag: Tag, text: &str) -> Option<String> {
        let day = Day::parse(text)?;
        let new = if VERSIONS.contains(&tag) { self.is_version(day).then_some(day) } else { self.moved(day) };
        self.removed += u32::from(new.is_none_or(|it| it != day && it.since(day) != self.recipe.shift_days));
        Some(new.map_or_else(|| NO_DATE.to_owned(), Day::compact))
    }

    /// A series, acquisition or image number with its date moved. `None` if it has none.
    pub fn counter(&self, number: &str) -> Option<String> {
        if number.len() < 6 {
            return None;
        }
        let leading = number.get(..8).filter(|it| it.starts_with("19") || it.starts_with("20")).and_then(Day::parse);
        let starting_with = |day: Day| format!("{}{}", day.compact(), &number[8..]);
        if let Some(new) = leading.and_then(|it| self.moved(it)) {
            return Some(starting_with(new));
        }
        self.unix_time(number).or_else(|| self.embedded(number)).or_else(|| {
            // Numbers that differed must still differ.
            let days = keyed_number(self.recipe, self.recipe.pseudonym, &leading?.compact()) % 30_000;
            Some(starting_with(Day::parse(NO_DATE)?.plus(days as i32)))
        })
    }

    fn unix_time(&self, number: &str) -> Option<String> {
        let seconds = number.parse::<u32>().ok().filter(|_| number.len() == 10)?;
        let day = Day::at(u64::from(seconds) * 1000, 0);
        let days = self.moved(day)?.since(Day::at(0, 0)).rem_euclid(25_000);
        Some((u64::from(days.unsigned_abs()) * DAY_SECONDS + u64::from(seconds) % DAY_SECONDS).to_string())
    }

    /// The new date has its year first, since on 5 May nothing tells which order the device uses.
    fn embedded(&self, number: &str) -> Option<String> {
        let days = self.series.into_iter().chain(self.study).flat_map(|it| [it, it.plus(1), it.plus(-1)]);
        let all = days.flat_map(|day| spellings(day).map(|it| (day, it)));
        let (day, old) = all.filter(|it| number.contains(it.1.as_str())).max_by_key(|it| it.1.len())?;
        Some(number.replacen(old.as_str(), &self.moved(day)?.compact()[8 - old.len()..], 1))
    }
}
