//! Reads the input as an identifier, a date, a number and the parameters of a rendered image.
#![no_main]

use tessera_dicom::render::{Viewport, Window};
use tessera_dicom::values;
use tessera_policy::{BirthDate, Demographics, Identifier, SiteId, StudyDate, Uid, UserId};

const MEGABYTES_MAX: usize = 128;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(&String::from_utf8_lossy(input)));
});

fn check(text: &str) {
    let _ = (Identifier::parse(text).map(|it| it.defect()), SiteId::parse(text), UserId::parse(text), Uid::parse(text));
    let _ = (BirthDate::parse(text), StudyDate::parse(text), Demographics::read(text, text, text));
    let _ = (tessera_clinical::Day::parse(text), tessera_table::Date::read(text, None));
    let _ = (values::decimal(text), values::integer(text), values::time(text));
    let _ = (Window::parse(text), Viewport::parse(text));
}

fn seeds() -> Vec<Vec<u8>> {
    let samples =
        "resident:11010519491231002X hospital:CA/P1 2026-01-31 2026年1月31日 235959.5 1.2.3 40,400,linear 64,64";
    samples.split(' ').map(|it| it.as_bytes().to_vec()).collect()
}
