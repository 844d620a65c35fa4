//! Recent chest CTs of generated patients. The phantom's own studies have fixed dates, and have expired.

use std::ops::Range;
use std::path::Path;

use anyhow::{Context, ensure};
use tessera_api::reception::Booking;
use tessera_archive::describe;
use tessera_archive::reports::subject_from;
use tessera_base::time::now_ms;
use tessera_clinical::Day;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::correction::age_at;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::{Part10, file_head};
use tessera_dicom::phantom::{PhantomSpec, crosswalk, generate, shared_patient};
use tessera_dicom::report::{self, BASIC_TEXT_SR, Content, Document, Subject};
use tessera_dicom::syntax::{EXPLICIT_LITTLE, TransferSyntax};

use super::federation::Member;

/// China Standard Time, which the default recognition settings use.
pub(super) const UTC_OFFSET_HOURS: i8 = 8;

/// An element's tag and VR in explicit little endian.
type Header = &'static [u8; 6];

const SOP_INSTANCE_UID: Header = b"\x08\x00\x18\x00UI";
const STUDY_INSTANCE_UID: Header = b"\x20\x00\x0D\x00UI";
const SERIES_INSTANCE_UID: Header = b"\x20\x00\x0E\x00UI";
const ACCESSION_NUMBER: Header = b"\x08\x00\x50\x00SH";
const INSTITUTION_NAME: Header = b"\x08\x00\x80\x00LO";
const SLICE_THICKNESS: Header = b"\x18\x00\x50\x00DS";
const PATIENT_NAME: Header = b"\x10\x00\x10\x00PN";
const PATIENT_ID: Header = b"\x10\x00\x20\x00LO";
const PATIENT_BIRTH_DATE: Header = b"\x10\x00\x30\x00DA";
const PATIENT_SEX: Header = b"\x10\x00\x40\x00CS";
const PATIENT_AGE: Header = b"\x10\x00\x10\x10AS";
/// Instance creation, study, series, acquisition and content date.
const DATES: [Header; 5] =
    [b"\x08\x00\x12\x00DA", b"\x08\x00\x20\x00DA", b"\x08\x00\x21\x00DA", b"\x08\x00\x22\x00DA", b"\x08\x00\x23\x00DA"];
/// The times of those dates.
const TIMES: [Header; 5] =
    [b"\x08\x00\x13\x00TM", b"\x08\x00\x30\x00TM", b"\x08\x00\x31\x00TM", b"\x08\x00\x32\x00TM", b"\x08\x00\x33\x00TM"];

/// When an earlier day's report was written. The phantom's last scan begins before 17:00.
const REPORT_TIME: &str = "17:30";

/// With fewer, a generated chest CT is too short to be recognised.
pub(crate) const SLICES_MIN: u32 = 6;

#[derive(Clone, Copy)]
pub struct Scan {
    /// Tells a patient's scans apart.
    pub number: u32,
    pub days_ago: u16,
    /// The national rules fail a CT that has only slices of 10 mm.
    pub thickness_mm: u32,
    pub slices: u32,
}

/// A generated patient at one hospital. The same seed is the same person at every hospital.
pub struct Patient {
    spec: PhantomSpec,
    /// In place of the phantom's own.
    institution: Option<&'static str>,
    /// The time of today's scans. Earlier ones count their days from it.
    now_ms: u64,
}

impl Patient {
    pub fn new(seed: u64, issuer: &str) -> Self {
        let spec = PhantomSpec { seed, issuers: vec![issuer.to_owned()], persons: 1, slices: 2 };
        Self { spec, institution: None, now_ms: now_ms() }
    }

    /// A patient whose images name the member's hospital.
    pub fn at(seed: u64, member: &Member) -> Self {
        Self { institution: Some(member.legal_name), ..Self::new(seed, member.issuer) }
    }

    /// The name in the images of a patient [at](Self::at) a hospital. The phantom's own is the same for every seed.
    pub fn name(&self) -> String {
        const STEMS: [char; 10] = ['甲', '乙', '丙', '丁', '戊', '己', '庚', '辛', '壬', '癸'];
        let digits = self.spec.seed.to_string();
        format!("测试患者{}", String::from_iter(digits.bytes().map(|digit| STEMS[usize::from(digit - b'0')])))
    }

    /// As `KIND:NUMBER`.
    pub fn identifier(&self) -> String {
        shared_patient(&self.spec)
    }

    pub fn crosswalk_row(&self) -> String {
        let lines = crosswalk(&self.spec).into_iter();
        lines.map(|it| format!("{},{},{},{}\n", it.issuer, it.patient_id, it.kind, it.value)).collect()
    }

    pub fn study_uid(&self, scan: Scan) -> String {
        format!("2.25.{}{:04}", self.spec.seed, scan.number)
    }

    /// Writes the scan's slices of 512 x 512 pixels into `directory`.
    pub fn write(&self, scan: Scan, directory: &Path) -> anyhow::Result<()> {
        let study = self.study_uid(scan);
        std::fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
        for (number, file) in (1..=scan.slices).zip(self.slices(scan, &study, &[])?) {
            let path = directory.join(format!("{study}.1.{number}.dcm"));
            std::fs::write(&path, file).with_context(|| path.display().to_string())?;
        }
        Ok(())
    }

    /// The file of a structured report on an earlier day's scan, as the hospital's own system wrote it on that day.
    pub fn report_file(&self, scan: Scan, text: String) -> anyhow::Result<Vec<u8>> {
        ensure!(scan.days_ago > 0, "a report on today's scan could be dated in the future");
        let study = self.study_uid(scan);
        let slices = self.slices(Scan { slices: 1, ..scan }, &study, &[])?;
        let subject = subject_of(slices.first().context("the phantom generated no slice")?)?;
        let document = Document {
            title: "CT 诊断报告".into(),
            author: "测试医师".into(),
            time: format!("{} {REPORT_TIME}", self.day_of(scan)),
            content: Content::Text(text),
        };
        let series = format!("{study}.2");
        let instance = format!("{series}.1");
        let data_set = report::write(&subject, &series, &instance, &document)?;
        let head = file_head(&BASIC_TEXT_SR, &instance, &Uid::parse(EXPLICIT_LITTLE)?, None);
        Ok([head, data_set].concat())
    }

    fn day_of(&self, scan: Scan) -> Day {
        Day::at(self.now_ms, UTC_OFFSET_HOURS).plus(-i32::from(scan.days_ago))
    }

    fn slices(&self, scan: Scan, study: &str, stated: &[(Header, String)]) -> anyhow::Result<Vec<Vec<u8>>> {
        let date = self.day_of(scan).compact();
        let spec = PhantomSpec { slices: scan.slices, ..self.spec.clone() };
        let mut files = Vec::new();
        // The phantom begins with the first person's chest CT.
        for (number, mut object) in (1..=scan.slices).zip(generate(&spec)) {
            let instance = format!("{study}.1.{number}");
            let values = [
                (SOP_INSTANCE_UID, instance.clone()),
                (STUDY_INSTANCE_UID, study.to_owned()),
                (SERIES_INSTANCE_UID, format!("{study}.1")),
                (ACCESSION_NUMBER, format!("CT{}-{}", self.spec.seed, scan.number)),
                (SLICE_THICKNESS, scan.thickness_mm.to_string()),
            ];
            let dates = DATES.map(|header| (header, date.clone()));
            let names = self.institution.map(|name| [(INSTITUTION_NAME, name.to_owned()), (PATIENT_NAME, self.name())]);
            for (header, value) in
                values.into_iter().chain(dates).chain(names.into_iter().flatten()).chain(stated.iter().cloned())
            {
                set(&mut object.data_set, header, &value)?;
            }
            // The phantom's times are office hours, which today may not have reached.
            if scan.days_ago == 0 {
                for header in TIMES {
                    set(&mut object.data_set, header, &time_of_day(self.now_ms))?;
                }
            }
            let birth_date = String::from_utf8_lossy(&object.data_set[value_of(&object.data_set, PATIENT_BIRTH_DATE)?]);
            let age = age_at(&birth_date, &date).unwrap_or_default();
            set(&mut object.data_set, PATIENT_AGE, &age)?;
            let head = file_head(&object.sop_class, &Uid::parse(&instance)?, &object.transfer_syntax, None);
            files.push([head, object.data_set].concat());
        }
        Ok(files)
    }
}

/// The files of a short scan, with what a scanner takes from its worklist.
pub fn booked_slices(booking: &Booking, issuer: &str, institution: &str) -> anyhow::Result<Vec<Vec<u8>>> {
    let stated = [
        (ACCESSION_NUMBER, booking.accession.clone()),
        (INSTITUTION_NAME, institution.to_owned()),
        (PATIENT_ID, booking.patient_id.clone()),
        (PATIENT_NAME, booking.form.name.clone()),
        (PATIENT_BIRTH_DATE, booking.form.birth_date.clone()),
        (PATIENT_SEX, booking.form.sex.clone()),
    ];
    let scan = Scan { number: 1, days_ago: 0, thickness_mm: 5, slices: SLICES_MIN };
    Patient::new(1, issuer).slices(scan, &booking.study_uid, &stated)
}

/// The patient and the study that a file names.
fn subject_of(file: &[u8]) -> anyhow::Result<Subject> {
    let located = Part10::locate(file)?;
    let data_set = &file[usize::try_from(located.data_set_offset)?..];
    let facts = ObjectFacts::of(data_set, &TransferSyntax::of(&located.transfer_syntax), &CharsetPolicy::Detect)?;
    Ok(subject_from(describe::from_facts(&facts, "")))
}

/// As `HHMMSS`, in China.
fn time_of_day(unix_ms: u64) -> String {
    let seconds = unix_ms.saturating_add_signed(i64::from(UTC_OFFSET_HOURS) * 3_600_000) / 1000;
    format!("{:02}{:02}{:02}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}

/// Finds the value of a top-level element that the phantom writes. Its length is in the two bytes before.
fn value_of(data_set: &[u8], header: Header) -> anyhow::Result<Range<usize>> {
    let start = data_set.windows(8).position(|window| window.starts_with(header));
    let at = start.context("a generated slice lacks an attribute")? + header.len() + 2;
    Ok(at..at + usize::from(u16::from_le_bytes([data_set[at - 2], data_set[at - 1]])))
}

/// Replaces such a value. The phantom's first hospital uses GB18030.
fn set(data_set: &mut Vec<u8>, header: Header, value: &str) -> anyhow::Result<()> {
    let old = value_of(data_set, header)?;
    let mut bytes = encoding_rs::GB18030.encode(value).0.into_owned();
    bytes.resize(bytes.len().next_multiple_of(2), if header.ends_with(b"UI") { 0 } else { b' ' });
    data_set.splice(old.start - 2..old.end, u16::try_from(bytes.len())?.to_le_bytes().into_iter().chain(bytes));
    Ok(())
}

#[cfg(test)]
mod tests {
    use dicom_dictionary_std::tags;

    use super::*;

    /// 2027-01-01 00:00 in China.
    const MIDNIGHT_MS: u64 = 1_798_732_800_000;

    fn stated(file: &[u8], tag: dicom_core::Tag) -> String {
        let object = dicom_object::from_reader(&file[128..]).unwrap();
        object.element(tag).unwrap().to_str().unwrap().into_owned()
    }

    #[test]
    fn todays_scan_is_made_now_at_any_hour() {
        let scan = Scan { number: 1, days_ago: 0, thickness_mm: 5, slices: 2 };
        let times = [
            tags::INSTANCE_CREATION_TIME,
            tags::STUDY_TIME,
            tags::SERIES_TIME,
            tags::ACQUISITION_TIME,
            tags::CONTENT_TIME,
        ];
        for (seconds, expected) in [(0, "000000"), (27_005, "073005"), (86_399, "235959")] {
            let patient = Patient { now_ms: MIDNIGHT_MS + seconds * 1000, ..Patient::new(4, "EAST") };
            for file in patient.slices(scan, "2.25.1", &[]).unwrap() {
                assert_eq!(stated(&file, tags::STUDY_DATE), "20270101");
                assert_eq!(times.map(|tag| stated(&file, tag)), [expected; 5]);
            }
        }
    }

    #[test]
    fn an_earlier_scans_report_follows_it_on_the_same_day() {
        let patient =
            Patient { institution: Some("测试东乡卫生院"), now_ms: MIDNIGHT_MS, ..Patient::new(4, "EAST") };
        for (days_ago, date) in [(1, "20261231"), (365, "20260101")] {
            let scan = Scan { number: 1, days_ago, thickness_mm: 5, slices: 2 };
            let image = patient.slices(scan, &patient.study_uid(scan), &[]).unwrap().remove(0);
            let report = patient.report_file(scan, "未见异常。".into()).unwrap();
            assert_eq!(stated(&image, tags::STUDY_DATE), date);
            assert_eq!(stated(&report, tags::CONTENT_DATE), date);
            assert!(stated(&image, tags::CONTENT_TIME) < stated(&report, tags::CONTENT_TIME));
            for tag in [tags::STUDY_INSTANCE_UID, tags::PATIENT_ID, tags::PATIENT_NAME, tags::INSTITUTION_NAME] {
                assert_eq!(stated(&report, tag), stated(&image, tag));
            }
        }
    }

    #[test]
    fn a_scan_states_its_hospital_and_the_age_on_its_day() {
        let patient = Patient { institution: Some("测试东乡卫生院"), ..Patient::new(4, "EAST") };
        let born = Day::at(now_ms(), UTC_OFFSET_HOURS).plus(-4000).compact();
        let scan = Scan { number: 1, days_ago: 400, thickness_mm: 5, slices: 2 };
        let file = patient.slices(scan, "2.25.1", &[(PATIENT_BIRTH_DATE, born)]).unwrap().remove(0);
        assert_eq!(stated(&file, tags::PATIENT_AGE), "009Y");
        assert_eq!(stated(&file, tags::INSTITUTION_NAME), "测试东乡卫生院");
    }
}
