//! Recent chest CTs of generated patients. The phantom's own studies have fixed dates, and have expired.

use std::path::Path;

use anyhow::Context;
use tessera_base::time::now_ms;
use tessera_clinical::Day;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::file_head;
use tessera_dicom::phantom::{PhantomSpec, crosswalk, generate, shared_patient};

/// China Standard Time, which the default recognition settings use.
const UTC_OFFSET_HOURS: i8 = 8;

/// An element's tag and VR in explicit little endian.
type Header = &'static [u8; 6];

const SOP_INSTANCE_UID: Header = b"\x08\x00\x18\x00UI";
const STUDY_INSTANCE_UID: Header = b"\x20\x00\x0D\x00UI";
const SERIES_INSTANCE_UID: Header = b"\x20\x00\x0E\x00UI";
const ACCESSION_NUMBER: Header = b"\x08\x00\x50\x00SH";
const SLICE_THICKNESS: Header = b"\x18\x00\x50\x00DS";
/// Instance creation, study, series, acquisition and content date.
const DATES: [Header; 5] =
    [b"\x08\x00\x12\x00DA", b"\x08\x00\x20\x00DA", b"\x08\x00\x21\x00DA", b"\x08\x00\x22\x00DA", b"\x08\x00\x23\x00DA"];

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
pub struct Patient(PhantomSpec);

impl Patient {
    pub fn new(seed: u64, issuer: &str) -> Self {
        Self(PhantomSpec { seed, issuers: vec![issuer.to_owned()], persons: 1, slices: 2 })
    }

    /// As `KIND:NUMBER`.
    pub fn identifier(&self) -> String {
        shared_patient(&self.0)
    }

    pub fn crosswalk_row(&self) -> String {
        let lines = crosswalk(&self.0).into_iter();
        lines.map(|it| format!("{},{},{},{}\n", it.issuer, it.patient_id, it.kind, it.value)).collect()
    }

    pub fn study_uid(&self, scan: Scan) -> String {
        format!("2.25.{}{:04}", self.0.seed, scan.number)
    }

    /// Writes the scan's slices of 512 x 512 pixels into `directory`.
    pub fn write(&self, scan: Scan, directory: &Path) -> anyhow::Result<()> {
        let study = self.study_uid(scan);
        let date = Day::at(now_ms(), UTC_OFFSET_HOURS).plus(-i32::from(scan.days_ago)).compact();
        let spec = PhantomSpec { slices: scan.slices, ..self.0.clone() };
        std::fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
        // The phantom begins with the first person's chest CT.
        for (number, mut object) in (1..=scan.slices).zip(generate(&spec)) {
            let instance = format!("{study}.1.{number}");
            let values = [
                (SOP_INSTANCE_UID, instance.clone()),
                (STUDY_INSTANCE_UID, study.clone()),
                (SERIES_INSTANCE_UID, format!("{study}.1")),
                (ACCESSION_NUMBER, format!("CT{}-{}", self.0.seed, scan.number)),
                (SLICE_THICKNESS, scan.thickness_mm.to_string()),
            ];
            for (header, value) in values.into_iter().chain(DATES.map(|header| (header, date.clone()))) {
                set(&mut object.data_set, header, &value)?;
            }
            let head = file_head(&object.sop_class, &Uid::parse(&instance)?, &object.transfer_syntax, None);
            let path = directory.join(format!("{instance}.dcm"));
            std::fs::write(&path, [head, object.data_set].concat()).with_context(|| path.display().to_string())?;
        }
        Ok(())
    }
}

/// Replaces the value of a top-level element that the phantom writes.
fn set(data_set: &mut Vec<u8>, header: Header, value: &str) -> anyhow::Result<()> {
    let start = data_set.windows(8).position(|window| window.starts_with(header));
    let length_at = start.context("a generated slice lacks an attribute")? + header.len();
    let end = length_at + 2 + usize::from(u16::from_le_bytes([data_set[length_at], data_set[length_at + 1]]));
    let mut bytes = value.as_bytes().to_vec();
    bytes.resize(bytes.len().next_multiple_of(2), if header.ends_with(b"UI") { 0 } else { b' ' });
    data_set.splice(length_at..end, u16::try_from(bytes.len())?.to_le_bytes().into_iter().chain(bytes));
    Ok(())
}
