//! Reads the input's first line as HTTP headers and as a search value of QIDO-RS, C-FIND and FHIR. The rest is a stored
//! value to match it against.
#![no_main]

#[path = "../../../node/gateways/src/fhir/dates.rs"]
mod dates;
#[path = "../../../node/gateways/src/http/header_values.rs"]
mod header_values;
#[allow(dead_code)]
#[path = "../../../node/archive/src/query/matching.rs"]
mod matching;
#[allow(dead_code)]
#[path = "../../../node/archive/src/query/names.rs"]
mod names;
#[allow(dead_code)]
#[path = "../../../node/gateways/src/http/negotiation.rs"]
mod negotiation;

use axum::http::{HeaderMap, HeaderValue, header};
use dicom_core::header::VR;

use self::matching::{DateRange, Rule};
use self::negotiation::Offer;

const MEGABYTES_MAX: usize = 32;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(&String::from_utf8_lossy(input)));
});

fn check(text: &str) {
    let (asked, stored) = text.split_once('\n').unwrap_or((text, ""));
    check_headers(asked, stored.len() as u64);
    for vr in [VR::UI, VR::CS, VR::DA, VR::TM, VR::PN, VR::LO] {
        if let Ok(Some(rule)) = Rule::parse(vr, asked) {
            let is_match = rule.matches(stored);
            assert!(rule.exact().is_none_or(|it| is_match == (it == stored)), "an exact value matches another");
        }
    }
    if let Some(range) = dates::range(asked, 8) {
        assert!(DateRange::parse(&range).is_some(), "{range} is not a DICOM date range");
    }
}

fn check_headers(text: &str, total: u64) {
    assert!(header_values::parse_range(text, total).is_none_or(|it| it.end <= total), "a range exceeds its value");
    let Ok(value) = HeaderValue::from_bytes(text.as_bytes()) else { return };
    let pairs = [header::ACCEPT, header::ACCEPT_ENCODING, header::COOKIE].map(|name| (name, value.clone()));
    let headers: HeaderMap = pairs.into_iter().collect();
    let _ = (header_values::accepts_gzip(&headers), header_values::cookies(&headers));
    let ranges = negotiation::accepted(&headers);
    let offer = Offer { media: "application/dicom", transfer_syntax: "1.2", default_syntax: None, single: true };
    let _ = (negotiation::choose(&ranges, &[offer]), negotiation::prefers_xml(&ranges));
}

fn seeds() -> Vec<Vec<u8>> {
    let samples = [
        "multipart/related; type=\"application/dicom\"; transfer-syntax=*, application/dicom+xml;q=0.5, */*;q=0.1",
        "br, gzip;q=0.5",
        "session=a; other=b",
        "bytes=2-18446744073709551615\n0123456789",
        "bytes=-3\n0123456789",
        "1.2,1.3\\1.4\n1.3",
        "20260101-20260131\n20260105",
        "1015-235959.5\n10:30:00",
        "ＷＡＮＧ^*=王?小东\nWang^XiaoDong=王^小东",
        "gt2024-02",
        "lt9999-12-31T23:59:59.5+08:00",
    ];
    samples.iter().map(|it| it.as_bytes().to_vec()).collect()
}
