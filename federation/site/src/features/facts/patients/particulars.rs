//! A patient's sex and age, from the best source that this site has. Features ask here, and do not read a study's fields.
//!
//! What the images state stands, because a contradiction goes to identity review. Their gaps are filled from the resident
//! ID number, the crosswalk and the person's other studies, in that order. Patient's Age is the last resort.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_policy::{BirthDate, Demographics, Identifier, Sex, UnlinkedReason};

use super::Identities;
use crate::Result;
use crate::catalogue::{Description, ObjectRecord, StudyRecord, summary};
use crate::ports::Images;
use crate::store::{OwnStudy, tables};

/// A typed age may be nominal (虚岁) or out of date. A birth date that is further off is another person's.
const AGE_TOLERANCE_DAYS: i32 = 3 * 366;
/// A person's newest studies whose other sources are read, if no study states a birth date.
const STUDIES_ASKED_MAX: usize = 8;

tables! {
    /// Study UID: the Patient's Age of images that have no birth date.
    pub(crate) STATED_AGES: Table<str, String> {
        number: 696, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

/// What is known of a study's patient, in DICOM's forms. An unknown value is empty.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Particulars {
    pub sex: String,
    pub birth_date: String,
    /// Such as `006Y`. It counts only without a birth date.
    pub stated_age: String,
    examined: Option<Day>,
}

/// The days on which somebody may have been born.
#[derive(Clone, Copy)]
pub(crate) struct Birth {
    pub earliest: Day,
    pub latest: Day,
}

/// The count, and the unit in hundredths of a day. Devices write 0 for an unknown age.
fn parse_age(text: &str) -> Option<(i32, i32)> {
    let units = [('Y', 36_525), ('M', 3_044), ('W', 700), ('D', 100)];
    let (count, unit) = units.into_iter().find_map(|(letter, unit)| Some((text.strip_suffix(letter)?, unit)))?;
    let count = count.parse::<i32>().ok().filter(|it| (1..1_000).contains(it) && it * unit <= 120 * 36_525)?;
    Some((count, unit))
}

fn day_of(born: BirthDate) -> Option<Day> {
    Day::parse(&born.reveal().to_string())
}

/// The value of the first kind of source that has any, unless that contradicts itself.
fn agreed<T: Ord>(sources: &[Vec<Demographics>], field: impl Fn(&Demographics) -> Option<T>) -> Option<T> {
    let mut kinds = sources.iter().map(|kind| kind.iter().filter_map(&field).collect::<BTreeSet<T>>());
    kinds.find(|it| !it.is_empty()).filter(|it| it.len() == 1)?.pop_first()
}

impl Particulars {
    /// By the images alone, without a placeholder for the birth date.
    pub fn in_images(study: &Description) -> Self {
        let born = Demographics::read("", "", &study.birth_date).birth_date();
        Self {
            sex: study.sex.clone(),
            birth_date: born.map(|it| it.reveal().to_string()).unwrap_or_default(),
            stated_age: String::new(),
            examined: Day::parse(&study.study_date),
        }
    }

    /// Devices write `O` for an unknown sex.
    pub(crate) fn is_male(&self) -> Option<bool> {
        Sex::read(&self.sex).filter(|it| *it != Sex::Other).map(|it| it == Sex::Male)
    }

    /// The completed years at the examination.
    pub(crate) fn years(&self) -> Option<u32> {
        let number = |day: Day| day.compact().parse::<u32>().ok();
        match Day::parse(&self.birth_date) {
            Some(born) => Some(number(self.examined?)?.checked_sub(number(born)?)? / 10_000),
            None => parse_age(&self.stated_age).map(|(count, unit)| (count * unit / 36_525).unsigned_abs()),
        }
    }

    fn birth(&self) -> Option<Birth> {
        if let Some(day) = Day::parse(&self.birth_date) {
            return Some(Birth { earliest: day, latest: day });
        }
        let ((count, unit), examined) = (parse_age(&self.stated_age)?, self.examined?);
        Some(Birth { earliest: examined.plus(-(count + 1) * unit / 100), latest: examined.plus(-count * unit / 100) })
    }

    fn fill(&mut self, sources: &[Vec<Demographics>]) {
        let born = agreed(sources, Demographics::birth_date).and_then(day_of);
        let is_far = |(day, it): (Day, Birth)| it.earliest.since(day).max(day.since(it.latest)) > AGE_TOLERANCE_DAYS;
        // For example, a child who was registered with a parent's card.
        if born.zip(self.birth()).is_some_and(is_far) {
            return;
        }
        if self.birth_date.is_empty() {
            self.birth_date = born.map(Day::compact).unwrap_or_default();
        }
        let sex = agreed(sources, |it| it.sex().filter(|sex| *sex != Sex::Other));
        if let Some(sex) = sex.filter(|_| self.is_male().is_none()) {
            self.sex = String::from(if sex == Sex::Male { "M" } else { "F" });
        }
    }
}

impl Identities {
    /// The sex and age of a study's patient. It may block.
    pub fn particulars(&self, study: &StudyRecord) -> Result<Particulars> {
        let mut known = Particulars::in_images(&study.description);
        if study.fetched_from.is_some() || (known.is_male().is_some() && !known.birth_date.is_empty()) {
            return Ok(known);
        }
        if known.birth_date.is_empty() {
            known.stated_age = STATED_AGES.get(&self.store, &study.description.study)?.unwrap_or_default();
        }
        known.fill(&self.other_sources(study)?);
        Ok(known)
    }

    /// The statements of numbers, of rows and of studies. There are none if the study may be another person's.
    fn other_sources(&self, study: &StudyRecord) -> Result<[Vec<Demographics>; 3]> {
        let resolution = match self.resolve(study) {
            Ok(resolution) => resolution,
            Err(error) if error.is_disk_failure() => return Err(error),
            // A study that cannot be resolved is nobody's.
            Err(_) => return Ok(Default::default()),
        };
        let is_stopped = !resolution.is_linked() && resolution.stopped.iter().any(|it| *it != UnlinkedReason::NoRow);
        if is_stopped || self.has_noted_doubt(&study.description.study)? {
            return Ok(Default::default());
        }
        let said = summary::demographics(&study.description);
        // A newborn's patient ID may also be the mother's.
        let person: Vec<Identifier> = if said.is_newborn() {
            resolution.linked.iter().filter(|it| it.kind().is_person_wide()).cloned().collect()
        } else {
            let joined = self.rows_joining(&resolution.local)?.into_iter().map(|(_, other)| other);
            joined.chain([resolution.local.clone()]).collect()
        };
        let facts = person.iter().filter_map(Identifier::resident_facts);
        let numbers = Vec::from_iter(facts.map(|it| Demographics::new(None, Some(it.sex()), Some(it.birth_date()))));
        let (mut rows, mut studies) = (Vec::new(), Vec::new());
        for local in person.iter().filter(|_| numbers.is_empty()) {
            // Rows name no site, and those of another issuer may be a sibling's.
            if local.issuer() == resolution.local.issuer() {
                rows.extend(self.rows.of(local)?.iter().map(|row| row.parsed.demographics().clone()));
            }
            let own = self.studies_of(local)?.into_iter().filter(|it| it.site == study.site);
            studies.extend(own.map(|it| summary::demographics(&it.description)));
        }
        let is_theirs =
            |it: &Demographics| !it.is_unidentified() && !it.is_newborn() && said.disagreements(it).is_empty();
        Ok([numbers, rows, studies].map(|kind| kind.into_iter().filter(is_theirs).collect()))
    }

    /// When the person of these studies was born. Studies that disagree widen the range. It may block.
    pub(crate) fn birth_of(&self, studies: &[StudyRecord]) -> Result<Option<Birth>> {
        let mut trusted = Vec::new();
        for study in studies {
            if !self.has_noted_doubt(&study.description.study)? {
                trusted.push(study);
            }
        }
        if trusted.is_empty() {
            trusted.extend(studies);
        }
        let has_date = |it: &Particulars| !it.birth_date.is_empty();
        let mut all = Vec::from_iter(trusted.iter().map(|it| Particulars::in_images(&it.description)));
        if !all.iter().any(has_date) {
            trusted.sort_by(|one, other| other.description.study_date.cmp(&one.description.study_date));
            all = trusted.iter().take(STUDIES_ASKED_MAX).map(|it| self.particulars(it)).collect::<Result<_>>()?;
        }
        if all.iter().any(has_date) {
            all.retain(has_date);
        }
        let both = |a: Birth, b: Birth| Birth { earliest: a.earliest.min(b.earliest), latest: a.latest.max(b.latest) };
        Ok(all.iter().filter_map(Particulars::birth).reduce(both))
    }

    /// Stores the Patient's Age of a study without a birth date, because the catalogue has no room for it. It may block.
    pub(crate) fn note_age(&self, images: &dyn Images, study: &Description, objects: &[ObjectRecord]) -> Result<()> {
        let image = objects.iter().min_by_key(|it| it.description.rows == 0);
        let Some(image) = image.filter(|_| Particulars::in_images(study).birth_date.is_empty()) else { return Ok(()) };
        let age = images.stated_age(image)?.filter(|it| parse_age(it).is_some());
        if age == STATED_AGES.get(&self.store, &study.study)? {
            return Ok(());
        }
        match age {
            Some(age) => STATED_AGES.write(&self.store, &study.study, &age).map(drop),
            None => STATED_AGES.remove(&self.store, &study.study).map(drop),
        }
    }
}
