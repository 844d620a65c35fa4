//! De-identification of hand-written data sets.

use super::*;
use crate::charset::CharacterSet;
use crate::source::SliceSource;
use crate::syntax::{EXPLICIT_BIG, IMPLICIT_LITTLE};
use crate::testing::DataSetBuilder;

const RESIDENT: &str = "990101198003071234";

/// Two frames of 4 by 4 bytes.
fn image(encoding: Encoding, pixels: &[u8], fill: impl FnOnce(&mut DataSetBuilder)) -> Vec<u8> {
    let mut it = DataSetBuilder::new(encoding);
    it.text(8, 0x16, "UI", b"1.2.840.10008.5.1.4.1.1.3.1");
    fill(&mut it);
    it.number(0x28, 2, 1).text(0x28, 8, "IS", b"2").number(0x28, 0x10, 4).number(0x28, 0x11, 4).number(0x28, 0x100, 8);
    it.text(0x7FE0, 0x10, "OB", pixels);
    it.into_bytes()
}

fn run(bytes: &[u8], syntax: &str, masks: &[Mask]) -> Result<Vec<u8>, DeidentifyError> {
    let (mut known, mut out) = (KnownValues::default(), Vec::new());
    ["王建国", "wangjianguo", RESIDENT].iter().for_each(|it| known.add(it));
    let new_uid = |uid: &str| format!("2.25.{}", uid.len());
    let recipe = Recipe { new_uid: &new_uid, pseudonym: "P", shift_days: -31, known: &known, masks };
    let (syntax, charset) = (Uid::parse(syntax).expect("a UID"), CharacterSets::one(CharacterSet::Gb18030));
    deidentify(&|| Ok(Box::new(SliceSource::new(bytes))), &syntax, &charset, &recipe, &mut out)?;
    Ok(out)
}

#[test]
fn dates_shift_together_and_references_follow_in_every_encoding() {
    for (encoding, syntax) in [
        (Encoding::EXPLICIT_LITTLE, EXPLICIT_LITTLE),
        (Encoding::IMPLICIT_LITTLE, IMPLICIT_LITTLE),
        (Encoding::EXPLICIT_BIG, EXPLICIT_BIG),
    ] {
        let bytes = image(encoding, &[7; 32], |it| {
            it.text(8, 0x20, "DA", b"20240301").text(8, 0x2A, "DT", b"20240229235900.5+0800");
            it.sequence(8, 0x1140, |it| _ = it.text(8, 0x1155, "UI", b"1.2.3.4").text(9, 0x1001, "LO", b"SECRET"));
            it.text(0x10, 0x30, "DA", b"19200307").text(0x18, 0x15, "CS", b"WANG JIANGUO");
        });
        let out = run(&bytes, syntax, &[]).expect("de-identified");
        let text = String::from_utf8_lossy(&out);
        for kept in ["20240130", "20240129235900.5", "2.25.7", "090Y", "113107"] {
            assert!(text.contains(kept), "{kept} in {syntax}");
        }
        for gone in ["20240301", "1.2.3.4", "SECRET", "1920", "WANG", "113101"] {
            assert!(!text.contains(gone), "{gone} in {syntax}");
        }
    }
}

#[test]
fn terms_codes_and_counters_lose_only_what_may_identify() {
    let bytes = image(Encoding::EXPLICIT_LITTLE, &[7; 32], |it| {
        it.text(8, 0x20, "DA", b"20240301").sequence(8, 0x2218, |it| {
            it.text(8, 0x100, "SH", b"39607008").text(8, 0x102, "SH", b"SCT").text(8, 0x104, "LO", b"Lung 13800138000");
        });
        it.text(8, 0x9007, "CS", b"ORIGINAL\\PRIMARY\\T2*\\NONE");
        it.text(0x20, 0x11, "IS", b"2024030105").text(0x20, 0x13, "IS", b"10010101");
    });
    let out = run(&bytes, EXPLICIT_LITTLE, &[]).expect("de-identified");
    let text = String::from_utf8_lossy(&out);
    for kept in ["39607008", "Lung", "ORIGINAL\\PRIMARY\\REMOVED_", "\\NONE", "2024013005", "10010101"] {
        assert!(text.contains(kept), "{kept}");
    }
    assert!(!text.contains("13800138000"));
}

#[test]
fn a_strangers_name_leaves_code_strings_and_codes() {
    let bytes = image(Encoding::EXPLICIT_LITTLE, &[7; 32], |it| {
        it.sequence(8, 0x2218, |it| {
            it.text(8, 0x100, "SH", b"T-D4AB1").text(8, 0x102, "SH", b"SNM3").text(8, 0x104, "LO", b"Lung Dr Zhuge");
        });
        it.sequence(8, 0x2228, |it| _ = it.text(8, 0x102, "SH", b"SCT").text(8, 0x104, "LO", b"Common bile duct"));
        it.text(0x18, 0x15, "CS", b"ABDOMENPELVIS").text(0x18, 0x22, "CS", b"ZHANG_S\\LISI\\HELICAL_CT");
        it.text(0x20, 0x20, "CS", b"PFL\\HR");
    });
    let out = run(&bytes, EXPLICIT_LITTLE, &[]).expect("de-identified");
    let text = String::from_utf8_lossy(&out);
    for kept in ["T-D4AB1", "SNM3", "Common bile duct", "ABDOMENPELVIS", "\\HELICAL_CT", "PFL\\HR"] {
        assert!(text.contains(kept), "{kept}");
    }
    assert!(!["Zhuge", "ZHANG", "LISI"].into_iter().any(|it| text.contains(it)));
}

#[test]
fn a_mask_blanks_every_frame_and_surplus_bytes_are_dropped() {
    let bytes = image(Encoding::EXPLICIT_LITTLE, &[7; 40], |_| ());
    let out = run(&bytes, EXPLICIT_LITTLE, &[Mask { x: 2, y: 1, width: 9, height: 1 }]).expect("de-identified");
    assert!(out.ends_with(&[7, 7, 7, 7, 7, 7, 0, 0, 7, 7, 7, 7, 7, 7, 7, 7].repeat(2)));
}

#[test]
fn a_known_value_among_the_pixels_withholds_the_object() {
    let gb18030 = encoding_rs::GB18030.encode("王建国").0;
    for planted in [RESIDENT.as_bytes(), "王建国".as_bytes(), &*gb18030, b"WANGJIANGUO".as_slice()] {
        let bytes = image(Encoding::EXPLICIT_LITTLE, &[planted, [0; 32].as_slice()].concat(), |_| ());
        assert!(matches!(run(&bytes, EXPLICIT_LITTLE, &[]), Err(DeidentifyError::IdentifierFound)));
    }
}

#[test]
fn the_search_finds_a_value_at_any_offset_among_any_pixels() {
    let mut known = KnownValues::default();
    ["王建国", RESIDENT].iter().for_each(|it| known.add(it));
    let search = pixels::Search::new(&known);
    let wide = Vec::from_iter("王建国".encode_utf16().flat_map(u16::to_le_bytes));
    for planted in [RESIDENT.as_bytes(), "王建国".as_bytes(), wide.as_slice()] {
        for (before, after, grey) in [(0, 0, 0), (1, 0, 0), (64, 65, 3), (65, 64, 0xFC)] {
            assert!(search.finds(&[vec![grey; before], planted.to_vec(), vec![grey; after]].concat()));
        }
    }
}

#[test]
fn a_truncated_object_is_refused() {
    let bytes = image(Encoding::EXPLICIT_LITTLE, &[7; 32], |_| ());
    for length in 0..bytes.len() {
        assert!(matches!(run(&bytes[..length], EXPLICIT_LITTLE, &[]), Err(DeidentifyError::Unsupported)), "{length}");
    }
}

#[test]
fn a_secondary_ultrasound_image_is_a_capture() {
    let (known, new_uid) = (KnownValues::default(), |uid: &str| format!("2.25.{}", uid.len()));
    let recipe = Recipe { new_uid: &new_uid, pseudonym: "P", shift_days: -31, known: &known, masks: &[] };
    let (syntax, charset) = (Uid::parse(EXPLICIT_LITTLE).expect("a UID"), CharacterSets::one(CharacterSet::Gb18030));
    for (kind, expected) in [("ORIGINAL\\PRIMARY", false), ("DERIVED\\SECONDARY", true)] {
        let mut first = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
        first.text(8, 8, "CS", kind.as_bytes());
        let whole = [first.into_bytes(), image(Encoding::EXPLICIT_LITTLE, &[7; 32], |_| ())].concat();
        let bytes = whole.as_slice();
        let found = deidentify(&|| Ok(Box::new(SliceSource::new(bytes))), &syntax, &charset, &recipe, &mut io::sink());
        assert_eq!(found.expect("de-identified"), expected, "{kind}");
    }
}
