//! Decides whether a study's images were made at another institution, and how a holder publishes that.
//!
//! Institution Name alone proves nothing: devices keep a former name, a donor's name or an English one. So a name counts
//! against a study only if the hospital's other studies show that it is no name of its own devices. Images that name no
//! institution are judged in the same way by their device.

use crate::Day;
use crate::mapping::normalise;
use crate::recognition::Assessed;

/// The reserved item code of an outside study. No catalogue has it, so no release recognises the study, and earlier
/// releases show the code itself.
const OUTSIDE_CODE: &str = "外院影像";
/// Begins the second code, which holds the stated institution.
const INSTITUTION_CODE: &str = "来源：";
/// The ledger's limit for an item code.
const CODE_BYTES_MAX: usize = 64;

/// A device of the hospital sends a study this soon after the scan.
const LIVE_MINUTES_MAX: i64 = 60;
/// One patient who is transferred in an emergency can bring a disc just as soon.
const LIVE_PATIENTS_MIN: usize = 2;
/// A device that has examined this many patients around a study's date is in regular use.
const REGULAR_PATIENTS_MIN: usize = 10;
/// Fewer patients than this do not show that a second name is the hospital's.
const SECOND_NAME_PATIENTS_MIN: usize = 3;
/// A name is rare if fewer than one in this many studies of its modality have it.
const RARE_ONE_IN: usize = 10;

const CHINESE_KINDS: [&str; 12] = [
    "医院",
    "卫生院",
    "保健院",
    "诊所",
    "门诊部",
    "卫生室",
    "服务中心",
    "服务站",
    "影像中心",
    "诊断中心",
    "体检中心",
    "医疗中心",
];
const DEPARTMENT_ENDINGS: [&str; 5] = ["科", "室", "部", "院区", "中心"];
const LATIN_KINDS: [&str; 7] =
    ["hospital", "clinic", "yiyuan", "weishengyuan", "medicalcenter", "medicalcentre", "imagingcenter"];
/// What a device has beside the kind until somebody enters a name.
const PLACEHOLDERS: [&str; 10] =
    ["", "name", "my", "your", "yourname", "default", "general", "test", "anonymous", "某"];

/// An institution's name without case, punctuation and a trailing department.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstitutionName(String);

impl InstitutionName {
    pub fn of(stated: &str) -> Self {
        let folded = normalise(stated).to_lowercase();
        let mut name = String::from_iter(folded.chars().filter(|letter| letter.is_alphanumeric()));
        let kind_ends = CHINESE_KINDS.iter().filter_map(|kind| Some(name.rfind(kind)? + kind.len()));
        let is_department = |end: &usize| DEPARTMENT_ENDINGS.iter().any(|ending| name[*end..].ends_with(ending));
        if let Some(end) = kind_ends.filter(is_department).max() {
            name.truncate(end);
        }
        Self(name)
    }

    /// What tells the origin of images: the institution that they state or, if that is no particular one, their device.
    pub fn of_images(stated: &str, device_model: &str) -> Self {
        let name = Self::of(stated);
        if name.is_particular() { name } else { Self::of(&format!("{}{device_model}", name.0)) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it names a particular institution, unlike a vendor, a room or a factory setting.
    pub fn is_particular(&self) -> bool {
        let chinese = CHINESE_KINDS.iter().filter_map(|kind| self.0.strip_suffix(kind)).map(str::to_owned);
        let latin = LATIN_KINDS.iter().filter(|kind| self.0.contains(**kind)).map(|kind| self.0.replace(kind, ""));
        chinese.chain(latin).any(|rest| !PLACEHOLDERS.contains(&rest.as_str()))
    }

    /// Whether one is the other with more or less of its address.
    pub fn resembles(&self, other: &Self) -> bool {
        !self.0.is_empty() && !other.0.is_empty() && (self.0.contains(&other.0) || other.0.contains(&self.0))
    }
}

/// Whether a study arrived as it was made. `time` is its Study Time.
pub fn arrived_live(day: Day, time: &str, arrived_ms: u64, offset_hours: i8) -> bool {
    const DAY_MINUTES: i64 = 24 * 60;
    let digits = time.replace(':', "");
    let number = |from: usize| digits.get(from..from + 2)?.parse::<i64>().ok();
    let (Some(hour), Some(minute)) = (number(0), number(2)) else { return false };
    let arrival_minute = ((arrived_ms / 60_000) as i64 + i64::from(offset_hours) * 60).rem_euclid(DAY_MINUTES);
    let days_later = i64::from(Day::at(arrived_ms, offset_hours).since(day));
    let delay = days_later * DAY_MINUTES + arrival_minute - (hour * 60 + minute);
    delay.abs() <= LIVE_MINUTES_MAX
}

/// What a hospital's studies around one date say about a name that is not the hospital's. They include the study itself.
#[derive(Clone, Copy, Debug, Default)]
pub struct NameUsage {
    /// The name is another member's, or that of a study which is known to be from outside.
    pub is_known_elsewhere: bool,
    /// Another study states the hospital's own name.
    pub has_own_name: bool,
    pub patients: usize,
    /// Those of them whose study arrived as it was made.
    pub live_patients: usize,
    /// Those of them who were examined on this study's device model.
    pub patients_of_device: usize,
    /// The studies of this study's modality that have the name, and those that have any.
    pub studies: usize,
    pub studies_of_modality: usize,
}

impl NameUsage {
    fn is_rare(&self) -> bool {
        self.studies * RARE_ONE_IN < self.studies_of_modality
    }

    /// Whether the name is that of one of the hospital's devices, so that no further study needs to be read.
    pub fn is_own_device(&self) -> bool {
        let is_regular = self.live_patients >= LIVE_PATIENTS_MIN || self.patients_of_device >= REGULAR_PATIENTS_MIN;
        is_regular && !(self.is_known_elsewhere && self.is_rare())
    }

    pub fn is_outside(&self) -> bool {
        let is_stray = self.has_own_name && self.patients < SECOND_NAME_PATIENTS_MIN;
        !self.is_own_device() && (self.is_known_elsewhere || self.is_rare() || is_stray)
    }
}

/// What a holder publishes about an outside study: no item, result or grade.
pub fn outside_assessment(institution: &str, has_report: bool) -> Assessed {
    let mut items = vec![OUTSIDE_CODE.to_owned()];
    if !institution.is_empty() {
        let mut code = format!("{INSTITUTION_CODE}{institution}");
        while code.len() > CODE_BYTES_MAX {
            code.pop();
        }
        items.push(code);
    }
    Assessed { items, result: None, grade: None, has_report }
}

/// The institution that an outside study states, which may be empty. `None` for a holder's own study.
pub fn outside_institution(assessed: &Assessed) -> Option<&str> {
    let institution = assessed.items.iter().find_map(|code| code.strip_prefix(INSTITUTION_CODE));
    assessed.items.iter().any(|code| code == OUTSIDE_CODE).then(|| institution.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_particular_institution_is_a_name() {
        let table = [
            ("康民诊所", true),
            ("青山市第二人民医院 放射科", true),
            ("青山医学影像中心", true),
            ("QingShan No.2 People's Hospital", true),
            ("", false),
            ("医院", false),
            ("Hospital Name", false),
            ("My Hospital", false),
            ("GE MEDICAL SYSTEMS", false),
            ("CT室", false),
            ("测试医院A", false),
        ];
        for (stated, is_particular) in table {
            assert_eq!(InstitutionName::of(stated).is_particular(), is_particular, "{stated}");
        }
    }

    #[test]
    fn an_address_or_a_department_does_not_make_another_name() {
        let own = InstitutionName::of("青山县人民医院");
        let table = [
            ("某省青山县人民医院", true),
            ("青山县人民医院（CT室）", true),
            ("青山县人民医院医学影像中心", true),
            ("人民医院", true),
            ("青山县中医院", false),
            ("", false),
        ];
        for (stated, resembles) in table {
            assert_eq!(InstitutionName::of(stated).resembles(&own), resembles, "{stated}");
        }
    }

    #[test]
    fn a_study_is_live_within_an_hour_of_its_time() {
        // 00:10 on 2 January 1970, eight hours east of Greenwich.
        let arrived_ms = (16 * 60 + 10) * 60_000;
        let table = [
            ("19700102", "000500.12", true),
            ("19700101", "23:30:00", true),
            ("19700101", "2300", false),
            ("19700101", "000500", false),
            ("19700102", "", false),
        ];
        for (date, time, is_live) in table {
            assert_eq!(arrived_live(Day::parse(date).unwrap(), time, arrived_ms, 8), is_live, "{date} {time}");
        }
    }

    #[test]
    fn a_name_is_outside_only_against_the_hospitals_other_studies() {
        let among = |patients: usize, studies_of_modality: usize| NameUsage {
            patients,
            patients_of_device: patients,
            studies: patients,
            studies_of_modality,
            ..NameUsage::default()
        };
        let table = [
            ("the first study of a new archive", among(1, 1), false),
            ("a small hospital's only device", among(4, 4), false),
            ("a disc among the hospital's studies", among(1, 40), true),
            ("a disc that comes at once", NameUsage { live_patients: 1, ..among(1, 40) }, true),
            ("a new device", NameUsage { live_patients: 2, ..among(2, 40) }, false),
            ("a member's transfers", NameUsage { is_known_elsewhere: true, live_patients: 2, ..among(2, 40) }, true),
            ("a bedside device", among(10, 400), false),
            ("a modality that the hospital lacks", NameUsage { has_own_name: true, ..among(1, 1) }, true),
            ("a second device", NameUsage { has_own_name: true, ..among(3, 6) }, false),
            ("a member's disc", NameUsage { is_known_elsewhere: true, ..among(1, 1) }, true),
            ("a frequent source of discs", NameUsage { is_known_elsewhere: true, ..among(10, 400) }, true),
            ("a device that a member has donated", NameUsage { is_known_elsewhere: true, ..among(10, 10) }, false),
        ];
        for (case, usage, is_outside) in table {
            assert_eq!(usage.is_outside(), is_outside, "{case}");
        }
    }

    #[test]
    fn the_published_institution_fits_an_item_code() {
        assert_eq!(outside_institution(&Assessed::default()), None);
        assert_eq!(outside_institution(&outside_assessment("", false)), Some(""));
        let long = outside_assessment(&"院".repeat(40), false);
        assert_eq!(outside_institution(&long), Some("院".repeat(18).as_str()));
    }
}
