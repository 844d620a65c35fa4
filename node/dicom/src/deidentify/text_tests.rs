//! What a copy's dates and texts say, and what they must not.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use proptest::prelude::*;
use tessera_clinical::Day;
use tessera_clinical::deidentification::KnownValues;

use super::header::Item;
use super::{Findings, Options, Recipe, profile};
use crate::charset::{CharacterSet, CharacterSets};
use crate::elements;

fn copy_of(values: &[(Tag, &str)], pseudonym: &str, shift_days: i32, options: &Options) -> (Item, Findings) {
    let (mut top, mut known, mut findings) = (Item::default(), KnownValues::default(), Findings::default());
    values.iter().for_each(|(tag, text)| top.set(*tag, text));
    known.add("王建国");
    known.add_initials("wang jian guo");
    let new_uid = |uid: &str| {
        let mut hasher = DefaultHasher::new();
        uid.hash(&mut hasher);
        format!("2.25.{}", hasher.finish())
    };
    let recipe = Recipe { new_uid: &new_uid, pseudonym, shift_days, known: &known, masks: &[] };
    profile::apply(&mut top, &CharacterSets::one(CharacterSet::Utf8), &recipe, options, &mut findings);
    (top, findings)
}

fn cleaned(tag: Tag, text: &str, pseudonym: &str) -> String {
    copy_of(&[(tags::STUDY_DATE, "20240517"), (tag, text)], pseudonym, -100, &Options::default()).0.text(tag).to_owned()
}

#[test]
fn texts_that_differed_still_differ_and_fit_their_elements() {
    for (tag, bytes_max, texts) in [
        (tags::SEGMENT_LABEL, 64, "Tumor|Edema|坏死|Segment 1|Segment 2"),
        (tags::SERIES_DESCRIPTION, 64, "T1 C+|T1 C-|T2|T2*|chest insp|chest exp|胸部增强|胸部不增强"),
        (tags::CONVOLUTION_KERNEL, 16, "B|YA|BONE|BONEPLUS|LUNG ULTRA|LUNG EXTRA"),
        (tags::RADIOPHARMACEUTICAL, 64, "18F-FDG|18F-FET|18F-FLT|68Ga-PSMA-11|68Ga-PSMA-617"),
        (tags::SCAN_OPTIONS, 16, "ZOOMIT|CAIPI"),
        (tags::SERIES_NUMBER, 12, "20010101|20010102"),
    ] {
        let all = BTreeSet::from_iter(texts.split('|').map(|it| cleaned(tag, it, "P")));
        assert_eq!(all.len(), texts.split('|').count(), "{all:?}");
        assert!(all.iter().all(|it| (1..=bytes_max).contains(&it.len())), "{all:?}");
    }
    for (text, is_shared) in [("Tumor", true), ("胸部CT 5.17", false), ("五月十七", false)] {
        let [one, other] = ["P", "Q"].map(|it| cleaned(tags::SERIES_DESCRIPTION, text, it));
        assert_eq!(one == other, is_shared, "{text}");
    }
}

#[test]
fn an_approved_text_stays_and_a_personal_one_cannot_be_approved() {
    let values = [
        (tags::SEGMENT_LABEL, "坏死"),
        (tags::STUDY_DESCRIPTION, "胸部CT 24-5-17"),
        (tags::SERIES_DESCRIPTION, "复查 王建国"),
        (tags::PROTOCOL_NAME, "男93岁"),
    ];
    let mut options = Options::default();
    let (_, found) = copy_of(&values, "P", -100, &options);
    assert_eq!(Vec::from_iter(found.texts.values().map(String::as_str)), ["坏死"]);
    options.approved_texts.extend(found.texts.keys());
    let (copy, again) = copy_of(&values, "Q", -100, &options);
    assert_eq!((copy.text(tags::SEGMENT_LABEL), found.removed_values, again.removed_values), ("坏死", 4, 3));
    assert!(copy.text(tags::STUDY_DESCRIPTION).starts_with("胸部CT REMOVED_"));
}

#[test]
fn a_clue_to_the_patient_is_neither_kept_nor_offered() {
    for tag in [tags::SERIES_DESCRIPTION, tags::SEQUENCE_NAME, tags::CONVOLUTION_KERNEL] {
        for text in ["chest 17May24", "138-1234-5678", "CT 517", "CT 5.17", "chest 64", "t1_vibe_wjg1"] {
            let values = [(tags::STUDY_DATE, "20240517"), (tags::PATIENT_AGE, "064Y"), (tag, text)];
            let (copy, found) = copy_of(&values, "P", -100, &Options::default());
            assert!(copy.text(tag).contains("REMOVED_") && found.texts.is_empty(), "{tag} {text}");
        }
    }
}

#[test]
fn an_emptied_value_is_counted() {
    let values = [(tags::ACCESSION_NUMBER, "A1"), (tags::STUDY_ID, ""), (tags::MODALITY, "CT")];
    assert_eq!(copy_of(&values, "P", -100, &Options::default()).1.removed_values, 1);
}

#[test]
fn a_version_stays_and_a_tracer_keeps_its_interval_under_any_clock() {
    assert_eq!(cleaned(tags::CONTEXT_GROUP_VERSION, "20070625", "P"), "20070625");
    let start = tags::RADIOPHARMACEUTICAL_START_DATE_TIME;
    for (scanned, injected, expected) in [
        ("20240517", "20240514235000", ["20240207", "20240204235000"]),
        ("20000102", "20000101235000", ["19000101", "18991231235000"]),
    ] {
        let values = [(tags::STUDY_DATE, "20240517"), (tags::SERIES_DATE, scanned), (start, injected)];
        let (copy, _) = copy_of(&values, "P", -100, &Options::default());
        assert_eq!([copy.text(tags::SERIES_DATE), copy.text(start)], expected);
    }
}

/// Every allowed element with one of these VRs.
fn allowed(vrs: &[VR]) -> Vec<Tag> {
    let listed = include_str!("attributes.txt").split_whitespace().filter_map(|it| u32::from_str_radix(it, 16).ok());
    listed.map(|it| Tag((it >> 16) as u16, it as u16)).filter(|it| vrs.contains(&elements::vr_of(*it))).collect()
}

/// Writes a day by a pattern: `Y`, `M` and `D` in full, `y`, `m` and `d` short, and `U` as Unix time.
fn written(pattern: &str, day: Day) -> String {
    let full = day.compact();
    let part = |letter: char| match letter {
        'Y' => full[..4].to_owned(),
        'y' => full[2..4].to_owned(),
        'M' => full[4..6].to_owned(),
        'm' => full[4..6].trim_start_matches('0').to_owned(),
        'D' => full[6..].to_owned(),
        'd' => full[6..].trim_start_matches('0').to_owned(),
        'U' => (i64::from(day.since(Day::at(0, 0))) * 86_400 + 3_600).to_string(),
        other => other.to_string(),
    };
    pattern.chars().map(part).collect()
}

const PLACEHOLDERS: [&str; 5] = ["18991230", "19000101", "19700101", "20000101", "99991231"];
/// A code list's version, a software's release and a migration.
const PUBLIC_DAYS: [&str; 3] = ["20070625", "20120314", "20330601"];
const COUNTED: [&str; 7] = ["YMD", "YMD05", "yMD", "yMD001", "DMY", "MDY", "U"];
const TYPED: [&str; 9] = ["YMD", "yMD", "CT y-m-d", "Y.m.d", "d/m/y", "胸部m月d日", "CT m.d", "CT_MD", "CT m-d"];

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(36), ..ProptestConfig::default() })]

    /// Two examinations on different days, whose shifts lead to the same day, must give the same copy but for its keyed
    /// labels. No calculation on the copy can then tell which shift it has.
    #[test]
    fn no_way_leads_from_a_copys_dates_to_its_shift(
        shown in 17_000..21_000_i32,
        shifts in prop::array::uniform2(30..730_i32),
        choices in prop::collection::vec(0..5_040_usize, 64),
    ) {
        let copies = shifts.map(|shift| {
            let (day, mut choices) = (Day::at(0, 0).plus(shown + shift), choices.iter().cycle());
            let mut pick = |count: usize| choices.next().map_or(0, |it| it % count);
            let mut values = Vec::new();
            for tag in allowed(&[VR::DA, VR::DT]) {
                values.push((tag, match pick(4) {
                    0 if tag != tags::ACQUISITION_DATE => PLACEHOLDERS[pick(5)].to_owned(),
                    1 if tag > tags::ACQUISITION_DATE || tag < tags::STUDY_DATE => PUBLIC_DAYS[pick(3)].to_owned(),
                    _ => day.plus(pick(2) as i32).compact(),
                }));
            }
            for tag in [tags::SERIES_NUMBER, tags::ACQUISITION_NUMBER, tags::INSTANCE_NUMBER] {
                values.push((tag, written(COUNTED[pick(7)], day)));
            }
            for tag in allowed(&[VR::LO, VR::SH, VR::ST, VR::LT, VR::UT, VR::UC, VR::CS]) {
                values.push((tag, written(TYPED[pick(6)], day)));
            }
            for tag in [tags::STUDY_DESCRIPTION, tags::SERIES_DESCRIPTION, tags::PROTOCOL_NAME, tags::BODY_PART_EXAMINED] {
                values.push((tag, written(TYPED[pick(9)], day)));
            }
            let values = Vec::from_iter(values.iter().map(|(tag, text)| (*tag, text.as_str())));
            copy_of(&values, "P", -shift, &Options::default()).0
        });
        // An age is the same under every shift, but these birth dates are not a person's.
        for tag in copies[0].0.keys().filter(|it| **it != tags::PATIENT_AGE) {
            let [one, other] = copies.each_ref().map(|it| it.text(*tag).split("REMOVED_").next());
            prop_assert_eq!(one, other, "{}", tag);
        }
    }
}
