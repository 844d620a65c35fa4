//! What stays of private elements. The system tests compare whole series with dcm2niix.

use super::*;
use crate::charset::{CharacterSet, CharacterSets};
use crate::deidentify::{Options, Recipe, deidentify_with};
use crate::identifiers::Uid;
use crate::syntax::{EXPLICIT_LITTLE, IMPLICIT_LITTLE};
use crate::testing::DataSetBuilder;

fn copy(is_explicit: bool, retains: bool, fill: impl FnOnce(&mut DataSetBuilder)) -> String {
    let (encoding, syntax) = match is_explicit {
        true => (Encoding::EXPLICIT_LITTLE, EXPLICIT_LITTLE),
        false => (Encoding::IMPLICIT_LITTLE, IMPLICIT_LITTLE),
    };
    let mut it = DataSetBuilder::new(encoding);
    it.text(8, 0x16, "UI", b"1.2.840.10008.5.1.4.1.1.4").text(8, 0x20, "DA", b"20240301");
    it.number(0x28, 2, 1).number(0x28, 0x10, 4).number(0x28, 0x11, 4).number(0x28, 0x100, 8);
    fill(&mut it);
    it.text(0x7FE0, 0x10, "OB", &[7; 16]);
    let (whole, mut known, mut options, mut out) =
        (it.into_bytes(), KnownValues::default(), Options::default(), Vec::new());
    known.add("773409");
    options.retain_safe_private = retains;
    let (bytes, new_uid) = (whole.as_slice(), |uid: &str| format!("2.25.{}", uid.len()));
    let recipe = Recipe { new_uid: &new_uid, pseudonym: "P", shift_days: -31, known: &known, masks: &[] };
    let (syntax, charset) = (Uid::parse(syntax).expect("a UID"), CharacterSets::one(CharacterSet::Gb18030));
    deidentify_with(&|| Ok(Box::new(SliceSource::new(bytes))), &syntax, &charset, &recipe, &options, &mut out)
        .expect("de-identified");
    String::from_utf8_lossy(&out).into_owned()
}

#[test]
fn a_private_value_stays_only_if_chosen_listed_and_well_formed() {
    for (creator, group, element, vr, value, stays) in [
        ("SIEMENS MR HEADER", 0x19, 0x100C, "IS", "1500", true),
        ("SIEMENS MR HEADER", 0x19, 0x420C, "DS", "1500", true),
        ("ANOTHER MAKER", 0x19, 0x100C, "IS", "1500", false),
        ("SIEMENS MR HEADER", 0x19, 0x10F0, "IS", "1500", false),
        ("SIEMENS MR HEADER", 0x19, 0x100C, "IS", "20240301", false),
        ("SIEMENS MR HEADER", 0x19, 0x100C, "IS", "773409", false),
        ("SIEMENS MR HEADER", 0x19, 0x100C, "IS", "24\\3\\1", false),
        ("SIEMENS MR HEADER", 0x19, 0x100D, "CS", "ZHUGE", false),
        ("SIEMENS MR HEADER", 0x19, 0x1028, "FD", "Dr Zhuge", false),
        ("SIEMENS MR HEADER", 0x19, 0x1028, "FD", "20240301", false),
        ("SIEMENS MR SDI 02", 0x21, 0x1106, "LO", "X_2_1_1_1_1_7_1_1", true),
        ("SIEMENS MR SDI 02", 0x21, 0x1175, "CS", "ZHUGE", false),
        ("SIEMENS MR SDI 02", 0x21, 0x11FE, "UN", "Dr Zhuge", false),
        ("SIEMENS CSA HEADER", 0x29, 0x1010, "OB", "SV10 of Dr Zhuge's patient", false),
        ("GEMS_PARM_01", 0x43, 0x1039, "IS", "1000001500\\8\\0\\0", true),
        ("GEMS_PARM_01", 0x43, 0x106F, "DS", "0\\1\\2.5", true),
        ("ELSCINT1", 0xE1, 0x1021, "DS", "412.7", true),
        ("Philips Imaging DD 001", 0x2001, 0x1083, "DS", "127.76", true),
        ("SIEMENS Ultrasound SC2000", 0x119, 0x1013, "IS", "47", true),
        ("GEMS_PETD_01", 9, 0x100D, "DT", "20240301", false),
    ] {
        for (is_explicit, retains) in [(true, true), (false, true), (true, false)] {
            let out = copy(is_explicit, retains, |it| {
                it.text(group, element >> 8, "LO", creator.as_bytes()).text(group, element, vr, value.as_bytes());
            });
            assert_eq!((out.contains(value), out.contains("113111")), (stays && retains, retains), "{value}");
        }
    }
}

#[test]
fn a_sequence_that_lost_its_vr_is_cleaned_like_any_other() {
    let mut items = DataSetBuilder::new(Encoding::IMPLICIT_LITTLE);
    items.header(0xFFFE, 0xE000, "", u32::MAX).text(8, 0x22, "DA", b"20240302").text(0x10, 0x10, "PN", b"Zhuge");
    items.text(0x20, 0x32, "DS", b"1.5\\2\\3").header(0xFFFE, 0xE00D, "", 0);
    let out = copy(true, true, |it| {
        it.text(0x65, 0x10, "LO", b"Image Private Header").text(0x65, 0x1051, "UN", &items.into_bytes());
    });
    assert!(out.contains("1.5\\2\\3") && out.contains("20240131") && !out.contains("Zhuge"));
}

#[test]
fn a_csa_header_loses_its_padding_wherever_it_is_cut() {
    let words = |all: &[u32]| Vec::from_iter(all.iter().flat_map(|it| it.to_le_bytes()));
    let mut header = [b"SV10".to_vec(), words(&[0, 2, 77])].concat();
    for (name, value) in [("Operator", "Zhuge Liang\0"), ("B_value\0Zhuge", "1500\0Zhuge\0\0")] {
        header
            .extend(format!("{name:64}").bytes().chain(words(&[1, 0, 6, 1, 77, 12, 12, 77, 12])).chain(value.bytes()));
    }
    for length in 0..=header.len() {
        let out = siemens::csa_header(&header[..length], &KnownValues::default()).unwrap_or_default();
        let text = String::from_utf8_lossy(&out);
        assert_eq!((text.contains("1500"), text.contains("Zhuge")), (length == header.len(), false));
    }
}

#[test]
fn a_mosaic_that_lost_its_private_geometry_claims_none() {
    for (kind, retains, header, is_placed) in [
        ("MOSAIC", false, "", false),
        ("VFRAME", false, "", false),
        ("MOSAIC", true, "an older format", false),
        ("MOSAIC", true, "", true),
        ("ORIGINAL", false, "", true),
    ] {
        let out = copy(true, retains, |it| {
            it.text(8, 8, "CS", kind.as_bytes()).text(0x20, 0x32, "DS", b"-712.5\\2\\3");
            it.text(0x29, 0x10, "LO", b"SIEMENS CSA HEADER").text(0x29, 0x1010, "OB", header.as_bytes());
        });
        assert_eq!((out.contains("-712.5"), out.contains("NO GEOMETRY")), (is_placed, !is_placed), "{kind} {header}");
    }
}
