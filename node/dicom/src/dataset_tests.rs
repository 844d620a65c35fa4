//! Facts of small data sets, whole and broken; mutated bytes that must never panic.
//!
//! Real files (those of pydicom) are read by the black-box tests; here every case is built by hand and says in its
//! name what is wrong with it.

use proptest::prelude::*;

use super::*;
use crate::charset::{CharacterSet, CharacterSets};
use crate::identifiers::Uid;
use crate::syntax::{DEFLATED, EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE};
use crate::testing::DataSetBuilder;

fn syntax(uid: &str) -> TransferSyntax {
    TransferSyntax::of(&Uid::parse(uid).expect("a syntax of the table"))
}

/// A data set with everything that the facts ask for, in any encoding.
fn complete(uid: &str) -> Vec<u8> {
    let mut out = DataSetBuilder::new(syntax(uid).encoding());
    out.text(0x0008, 0x0005, "CS", b"GB18030")
        .text(0x0008, 0x0016, "UI", b"1.2.840.10008.5.1.4.1.1.7")
        .text(0x0008, 0x0018, "UI", b"1.2.3.4")
        .text(0x0008, 0x0020, "DA", b"20250107")
        .text(0x0008, 0x0060, "CS", b"OT")
        .text(0x0008, 0x1030, "LO", b"\xd0\xd8\xb2\xbf CT")
        .text(0x0010, 0x0010, "PN", b"Wang^XiaoDong=\xcd\xf5^\xd0\xa1\xb6\xab")
        .text(0x0010, 0x0020, "LO", b" H-0001")
        .text(0x0010, 0x0021, "LO", b"HIS")
        .sequence(0x0010, 0x0024, |item| {
            item.text(0x0040, 0x0032, "UT", b"1.2.156.1").text(0x0040, 0x0033, "CS", b"ISO");
        })
        .text(0x0010, 0x0030, "DA", b"1970.01.31")
        .text(0x0020, 0x000D, "UI", b"1.2.3")
        .text(0x0020, 0x000E, "UI", b"1.2.3.1")
        .text(0x0020, 0x0011, "IS", b"7")
        .number(0x0028, 0x0002, 1)
        .text(0x0028, 0x0008, "IS", b"2")
        .number(0x0028, 0x0010, 4)
        .number(0x0028, 0x0011, 3)
        .number(0x0028, 0x0100, 16)
        .text(0x7FE0, 0x0010, "OW", &[7; 48]);
    out.into_bytes()
}

fn facts(bytes: &[u8], uid: &str) -> Result<ObjectFacts, DataSetError> {
    ObjectFacts::of(bytes, &syntax(uid), &CharsetPolicy::Detect)
}

#[test]
fn every_encoding_gives_the_same_facts() {
    let mut all = Vec::new();
    for uid in [EXPLICIT_LITTLE, IMPLICIT_LITTLE, EXPLICIT_BIG] {
        all.push(facts(&complete(uid), uid).expect(uid));
    }
    let deflated = crate::testing::deflate(&complete(EXPLICIT_LITTLE));
    all.push(facts(&deflated, DEFLATED).expect("deflated"));
    for found in all {
        assert_eq!(found.study_instance.as_str(), "1.2.3");
        assert_eq!(found.patient.id, "H-0001");
        assert_eq!(found.patient.issuer, "HIS");
        assert_eq!(found.patient.name.ideographic, "王^小东");
        assert_eq!(found.patient.name.full(), "Wang^XiaoDong=王^小东");
        assert_eq!(found.patient.birth_date, DicomDate::parse("19700131"));
        assert_eq!(found.study.description, "胸部 CT");
        assert_eq!(found.series.number, Some(7));
        assert_eq!((found.instance.rows, found.instance.frames), (Some(4), 2));
        let pixels = found.pixels.expect("pixels");
        assert_eq!((pixels.length, pixels.fragments), (Some(48), 0));
        assert!(!found.charset.is_flagged());
        assert_eq!(found.damage, None);
    }
}

#[test]
fn a_setting_makes_no_name_of_the_remnants_in_a_listing() {
    let gb = |text: &str| encoding_rs::GB18030.encode(text).0.into_owned();
    let setting = CharsetPolicy::Always(CharacterSets::one(CharacterSet::Gb18030));
    let implicit = syntax(IMPLICIT_LITTLE);
    for (declared, name, description, expected) in [
        // What Orthanc leaves of 王小平, 张伟 and 胸部CT平扫.
        ("ISO_IR 192", gb("小平"), "CT平扫", "Сƽ"),
        ("ISO_IR 192", gb("伟"), "", "\u{3b0}"),
        // A whole name looks the same, unless other text disproves the declaration.
        ("ISO_IR 192", gb("郑伟"), "", "\u{5a3}\u{3b0}"),
        ("ISO_IR 192", gb("郑伟"), "胸部CT平扫", "郑伟"),
        ("ISO_IR 192", gb("王小平"), "", "王小平"),
        ("ISO_IR 192", "王小平".as_bytes().to_vec(), "", "王小平"),
        ("ISO_IR 100", gb("郑伟"), "", "郑伟"),
        ("", gb("郑伟"), "", "郑伟"),
    ] {
        let mut out = DataSetBuilder::new(implicit.encoding());
        out.text(0x0008, 0x0005, "CS", declared.as_bytes())
            .text(0x0008, 0x1030, "LO", &gb(description))
            .text(0x0010, 0x0010, "PN", &name)
            .text(0x0020, 0x000D, "UI", b"1.2.3");
        let found = MatchFacts::of(&out.into_bytes(), &implicit, &setting).expect("a match");
        assert_eq!(found.object.patient.name.alphabetic, expected, "{declared:?} {description:?}");
    }
}

#[test]
fn what_cannot_be_filed_is_named() {
    let whole = complete(EXPLICIT_LITTLE);
    let without = |group, element| {
        let mut out = DataSetBuilder::new(syntax(EXPLICIT_LITTLE).encoding());
        for (tag, value) in [
            ((0x0008, 0x0016), "1.2.840.10008.5.1.4.1.1.7"),
            ((0x0008, 0x0018), "1.2.4"),
            ((0x0020, 0x000D), "1.2"),
            ((0x0020, 0x000E), "1.3"),
        ] {
            if tag != (group, element) {
                out.text(tag.0, tag.1, "UI", value.as_bytes());
            }
        }
        out.into_bytes()
    };
    let mut lettered = without(0x0020, 0x000E);
    lettered.extend(
        DataSetBuilder::new(syntax(EXPLICIT_LITTLE).encoding()).text(0x0020, 0x000E, "UI", b"1.x").clone().into_bytes(),
    );
    assert_eq!(facts(&lettered, EXPLICIT_LITTLE).expect("it is kept").series_instance.as_str(), "1.x");
    let table: [(Vec<u8>, &str); 5] = [
        (vec![], "not a DICOM data set"),
        (b"GIF89a and so on, for a while".to_vec(), "not a DICOM data set"),
        (without(0x0008, 0x0018), "the data set has no SOP Instance UID"),
        (without(0x0020, 0x000D), "the data set has no Study Instance UID"),
        (whole[..200].to_vec(), "the data set is malformed before its Study Instance UID"),
    ];
    for (bytes, expected) in table {
        let error = facts(&bytes, EXPLICIT_LITTLE).expect_err(expected);
        assert_eq!(error.to_string(), expected);
    }
}

#[test]
fn damage_behind_the_uids_is_reported() {
    let whole = complete(EXPLICIT_LITTLE);
    let cut = facts(&whole[..whole.len() - 9], EXPLICIT_LITTLE).expect("can be filed");
    assert!(matches!(cut.damage, Some(Damage::Broken { truncated: true, .. })));
    let short = [
        &whole[..whole.len() - 60],
        &DataSetBuilder::new(syntax(EXPLICIT_LITTLE).encoding())
            .text(0x7FE0, 0x0010, "OW", &[7; 40])
            .clone()
            .into_bytes(),
    ]
    .concat();
    let short = facts(&short, EXPLICIT_LITTLE).expect("can be filed");
    assert_eq!(short.damage, Some(Damage::ShortPixels { expected_bytes: 48, found_bytes: 40 }));
}

#[test]
fn what_is_gathered_stays_small_whatever_is_sent() {
    let mut out = DataSetBuilder::new(syntax(EXPLICIT_LITTLE).encoding());
    let many = |out: &mut DataSetBuilder| {
        for number in 0..5_000 {
            out.text(0x0041, number, "LO", &[b'x'; 1_000]);
        }
    };
    for (group, element) in [(0x0008, 0x1032), (0x0008, 0x2218), (0x0010, 0x0024), (0x0040, 0xA043)] {
        out.sequence(group, element, |item| many(item));
    }
    many(&mut out);
    out.raw(&complete(EXPLICIT_LITTLE));
    let bytes = out.into_bytes();
    let syntax = syntax(EXPLICIT_LITTLE);
    let mut gathered = Gathered::default();
    gathered.walk(&mut Walker::new(source::in_memory(&bytes, &syntax), syntax.encoding())).expect("it is sound");
    let kept: usize = gathered.values.values().map(|(value, _)| value.len()).sum();
    assert!(kept < 64 * VALUE_BYTES_MAX, "{kept} of {} bytes", bytes.len());
    assert_eq!(facts(&bytes, EXPLICIT_LITTLE).expect("facts").patient.id, "H-0001");
}

#[test]
fn persons_do_not_show_in_debug() {
    let found = facts(&complete(EXPLICIT_LITTLE), EXPLICIT_LITTLE).expect("facts");
    let debug = format!("{found:?}");
    assert!(!debug.contains("Wang") && !debug.contains("H-0001") && !debug.contains("1970"), "{debug}");
}

#[test]
fn dates_are_checked() {
    let valid =
        ["20240506", "2024.05.06", "2024-05-06", "2024/5/6", "2024年5月6日", "2024-05-06T10:15", "20240506101500"];
    for text in valid {
        assert_eq!(DicomDate::parse(text).map(|date| date.to_string()).as_deref(), Some("20240506"), "{text}");
    }
    for text in ["", "20251301", "2025", "2025013é", "05/06/2024", "24-05-06", "2024-05", "20240101-20240506"] {
        assert_eq!(DicomDate::parse(text), None, "{text}");
    }
}

proptest! {
    #[test]
    fn mutations_never_panic(at in 0..400usize, with in any::<u8>(), cut in 0..500usize, which in 0..3usize) {
        let uid = [EXPLICIT_LITTLE, IMPLICIT_LITTLE, EXPLICIT_BIG][which];
        let mut bytes = complete(uid);
        let at = at % bytes.len();
        bytes[at] = with;
        bytes.truncate(bytes.len().saturating_sub(cut % 64));
        let _ = facts(&bytes, uid);
    }
}
