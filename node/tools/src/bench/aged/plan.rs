//! Which studies an aged node has. Everything follows from a study's number, so a benchmark knows each right answer.

pub const TOWNSHIPS: usize = 3;
/// A site is named by its place in the node's configuration.
pub const COUNTY: usize = 0;
/// The township that has today's patients.
pub const BUSY_TOWNSHIP: usize = 1;
pub const DAY_MS: u64 = 86_400_000;
/// The shortest retention period that a deletion plan accepts.
pub const RETENTION_YEARS: u16 = 15;

const HOUR_MS: u64 = 3_600_000;
const TEN_YEARS_MS: u64 = 3_652 * DAY_MS;
/// Added to the age of the oldest studies, which takes them past the retention period.
const EXPIRED_MS: u64 = 7 * 365 * DAY_MS;
/// A doctor's list of today's patients holds no more.
const TODAY_MAX: u32 = 200;
const DAYS_WORK_MAX: u32 = 100;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Examination {
    Radiograph,
    Ultrasound,
    Ct,
    Mr,
}

impl Examination {
    /// Of twenty patients, eleven have radiographs, four ultrasound, four CT and one MR. Townships examine only chests.
    const fn of(patient: u32) -> Self {
        match patient % 20 {
            1 | 6 | 11 | 16 => Self::Ultrasound,
            2 | 7 | 12 | 19 => Self::Ct,
            17 => Self::Mr,
            _ => Self::Radiograph,
        }
    }

    const fn images(self) -> u32 {
        match self {
            Self::Radiograph => 1,
            Self::Ultrasound => 8,
            Self::Ct => 150,
            Self::Mr => 100,
        }
    }
}

#[derive(Clone, Copy)]
pub struct Study {
    pub number: u32,
    pub site: usize,
    pub examination: Examination,
    pub images: u32,
    pub received_ms: u64,
    /// Whether it arrives with the report of the hospital's own system.
    pub has_report: bool,
}

/// Each patient has two studies.
pub const fn patient_of(study: u32) -> u32 {
    study / 2
}

/// Every fifth patient is a township's.
pub const fn site_of(patient: u32) -> usize {
    if patient % 5 == 4 { 1 + (patient / 5) as usize % TOWNSHIPS } else { COUNTY }
}

#[derive(Clone, Copy)]
pub struct Plan {
    /// Of the past years. Later ones have higher numbers.
    pub studies: u32,
    pub records_per_study: u32,
}

impl Plan {
    pub const fn patients(self) -> u32 {
        self.studies / 2
    }

    /// The first studies, one in a hundred, are past the retention period.
    fn expired(self) -> u32 {
        2 * (self.patients() / 100).max(1)
    }

    /// What a deletion plan of the county hospital must list.
    pub fn expired_at_county(self) -> usize {
        (0..self.expired()).filter(|study| site_of(patient_of(*study)) == COUNTY).count()
    }

    /// The townships' studies that the county hospital has read: one study in twenty.
    pub fn cases(self) -> impl Iterator<Item = u32> {
        (0..self.studies).filter(move |study| self.has_case(*study))
    }

    fn has_case(self, study: u32) -> bool {
        study % 20 == 18 && study >= self.expired()
    }

    /// The studies with an open follow-up, each of another patient.
    pub fn follow_ups(self) -> impl Iterator<Item = u32> {
        (0..self.studies / 20).map(move |index| self.studies + 2 * index)
    }

    /// The number of today's patients. From 2,000 studies on it is the same at every size.
    pub fn today(self) -> u32 {
        TODAY_MAX.min(self.studies / 10)
    }

    /// The studies of the past years, oldest first.
    pub fn past(self, now_ms: u64) -> Vec<Study> {
        let study = |number: u32| {
            let mut age_ms = HOUR_MS + TEN_YEARS_MS * u64::from(self.studies - 1 - number) / u64::from(self.studies);
            if number < self.expired() {
                age_ms += EXPIRED_MS;
            }
            let examination = Examination::of(patient_of(number));
            Study {
                number,
                site: site_of(patient_of(number)),
                examination,
                images: examination.images(),
                received_ms: now_ms - age_ms,
                has_report: !self.has_case(number),
            }
        };
        (0..self.studies).map(study).collect()
    }

    /// Today's short CTs of a township, which wait in the county's reading pool.
    pub fn waiting(self, now_ms: u64) -> Vec<Study> {
        let study = |index: u32| Study {
            number: 2 * (self.studies + index),
            site: BUSY_TOWNSHIP,
            examination: Examination::Ct,
            images: 6,
            received_ms: now_ms,
            has_report: false,
        };
        (0..self.today()).map(study).collect()
    }

    /// The county hospital's new studies of one more day, counted from 0. From 1,000 studies on they are as many at
    /// every size.
    pub fn days_work(self, day: u32, now_ms: u64) -> Vec<Study> {
        let study = |index: u32| {
            let examination = Examination::of(patient_of(index));
            Study {
                number: (3 + day) * self.studies + index,
                site: COUNTY,
                examination,
                images: examination.images(),
                received_ms: now_ms,
                has_report: true,
            }
        };
        (0..DAYS_WORK_MAX.min(self.studies / 10)).map(study).collect()
    }
}
