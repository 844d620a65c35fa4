//! What generated images give the review to go on, and what becomes of their spare bits.

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use tessera_clinical::deidentification::{KnownValues, Mask};
use tessera_clinical::screening::TextCells;

use super::header::{Item, Value};
use super::{Findings, Options, Recipe, STORAGE_ROOT, deidentify_with};
use crate::charset::{CharacterSet, CharacterSets};
use crate::identifiers::Uid;
use crate::source::SliceSource;
use crate::syntax::EXPLICIT_LITTLE;

const SIDE: u16 = 128;

fn set_number(item: &mut Item, tag: Tag, value: u16) {
    item.0.insert(tag, Value::Bytes(VR::US, value.to_le_bytes().to_vec()));
}

fn with(mut item: Item, texts: &[(Tag, &str)]) -> Item {
    texts.iter().for_each(|(tag, text)| item.set(*tag, text));
    item
}

fn nest(mut parent: Item, tag: Tag, items: Vec<Item>) -> Item {
    parent.0.insert(tag, Value::Items(items));
    parent
}

fn image(class: &str, bits: u16, pixel: impl Fn(u16, u16) -> u32) -> Item {
    let (mut it, mut pixels) = (Item::default(), Vec::new());
    it.set(tags::SOP_CLASS_UID, &format!("{STORAGE_ROOT}{class}"));
    for (tag, value) in
        [(tags::SAMPLES_PER_PIXEL, 1), (tags::ROWS, SIDE), (tags::COLUMNS, SIDE), (tags::BITS_ALLOCATED, bits)]
    {
        set_number(&mut it, tag, value);
    }
    for at in 0..SIDE * SIDE {
        pixels.extend_from_slice(&pixel(at % SIDE, at / SIDE).to_le_bytes()[..usize::from(bits / 8)]);
    }
    it.0.insert(tags::PIXEL_DATA, Value::Bytes(VR::OW, pixels));
    it
}

fn run(image: &Item, masks: &[Mask]) -> (Findings, Vec<u8>) {
    let (known, new_uid) = (KnownValues::default(), |uid: &str| format!("2.25.{}", uid.len()));
    let recipe = Recipe { new_uid: &new_uid, pseudonym: "P", shift_days: -31, known: &known, masks };
    let (syntax, charset) = (Uid::parse(EXPLICIT_LITTLE).expect("a UID"), CharacterSets::one(CharacterSet::Utf8));
    let (mut whole, mut out) = (Vec::new(), Vec::<u8>::new());
    image.write(&mut whole).expect("written");
    let (bytes, options) = (whole.as_slice(), Options::default());
    let found =
        deidentify_with(&|| Ok(Box::new(SliceSource::new(bytes))), &syntax, &charset, &recipe, &options, &mut out);
    (found.expect("de-identified"), out)
}

#[test]
fn saved_screens_are_captures_in_any_class() {
    for (class, tag, text, expected) in [
        ("6.1", tags::IMAGE_TYPE, "DERIVED\\PRIMARY\\\\0000", true),
        ("6.1", tags::IMAGE_TYPE, "ORIGINAL\\PRIMARY\\\\0000", true),
        ("6.1", tags::IMAGE_TYPE, "ORIGINAL\\PRIMARY\\ABDOMINAL\\0001", false),
        ("2", tags::IMAGE_TYPE, "DERIVED\\PRIMARY\\SCREEN SAVE", true),
        ("2", tags::SERIES_DESCRIPTION, "Dose_Info", true),
        ("2", tags::SERIES_DESCRIPTION, "剂量报告", true),
        ("2", tags::SERIES_DESCRIPTION, "Low dose screening", false),
        ("2", tags::BURNED_IN_ANNOTATION, "yes", true),
        ("4", tags::CONVERSION_TYPE, "WSD", true),
        ("4", tags::MODALITY, "SEG", true),
    ] {
        assert_eq!(run(&with(image(class, 8, |_, _| 0), &[(tag, text)]), &[]).0.is_capture, expected, "{text}");
    }
}

#[test]
fn a_moved_or_missing_scan_area_is_another_layout() {
    let [usual, close, moved, missing] = [Some(40_u32), Some(44), Some(0), None].map(|top| {
        let regions = Vec::from_iter(top.map(|it| {
            let mut region = Item::default();
            region.0.insert(tags::REGION_LOCATION_MIN_Y0, Value::Bytes(VR::UL, it.to_le_bytes().to_vec()));
            region
        }));
        run(&nest(image("6.1", 8, |_, _| 0), tags::SEQUENCE_OF_ULTRASOUND_REGIONS, regions), &[]).0.appearance.layout
    });
    assert!(usual == close && usual != moved && usual != missing && moved != missing);
}

#[test]
fn strokes_are_found_unless_a_mask_covers_them() {
    let mut expected = TextCells::default();
    expected.insert(40, SIDE.into(), 1);
    for (bits, paper, ink, blur) in [(8, 0, 255, 0), (8, 240, 10, 0), (8, 20, 180, 1), (16, 24, 4_095, 0)] {
        let is_ink = |x: u16, y: u16| (70..100).contains(&x) && x % 5 == 1 && (37..44).contains(&y);
        let it = image("2", bits, |x, y| if is_ink(x, y) { ink + blur * u32::from(x / 5) } else { paper });
        assert_eq!(run(&it, &[]).0.appearance.text, expected, "{ink}");
        assert_eq!(run(&it, &[Mask { x: 68, y: 36, width: 40, height: 9 }]).0.appearance.text, TextCells::default());
    }
}

#[test]
fn a_heads_outline_is_told_from_a_trunks() {
    for (class, width, is_head) in [("2", 150.0, true), ("4", 150.0, true), ("2", 320.0, false), ("4", 320.0, false)] {
        let share = |at: u16, size: f64| (f64::from(at) - 64.0) * 6.0 / size;
        let it =
            image(class, 16, |x, y| if share(x, width).hypot(share(y, 190.0)) < 1.0 || y == 112 { 1_060 } else { 24 });
        let it =
            with(it, &[(tags::PIXEL_SPACING, "3\\3"), (tags::RESCALE_SLOPE, "1"), (tags::RESCALE_INTERCEPT, "-1024")]);
        let found = run(&it, &[]).0.appearance;
        assert_eq!((found.narrow_outline > 135.0, found.text), (is_head, TextCells::default()), "{class} {width}");
    }
}

#[test]
fn the_extent_includes_a_coronal_slices_height_and_every_frame() {
    let at = |item: Item, position: &str| with(item, &[(tags::IMAGE_POSITION_PATIENT, position)]);
    let plane = [(tags::IMAGE_ORIENTATION_PATIENT, "1\\0\\0\\0\\0\\-1"), (tags::PIXEL_SPACING, "10\\4")];
    let coronal = with(at(image("4", 16, |_, _| 0), "0\\0\\100"), &plane);
    assert_eq!(run(&coronal, &[]).0.appearance.extent, Some((-1_180.0, 100.0)));
    let frames = ["0\\0\\5", "0\\0\\1700"]
        .map(|it| nest(Item::default(), tags::PLANE_POSITION_SEQUENCE, vec![at(Item::default(), it)]));
    let mut enhanced = with(image("2.1", 16, |_, _| 0), &[(tags::NUMBER_OF_FRAMES, "2")]);
    set_number(&mut enhanced, tags::ROWS, SIDE / 2);
    let found = run(&nest(enhanced, tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE, frames.into()), &[]).0.appearance;
    assert_eq!((found.slices, found.extent), (2, Some((5.0, 1_700.0))));
}

#[test]
fn spare_bits_carry_nothing_and_values_stay() {
    for (bits, stored, high, signed, before, after) in [
        (16, 12, 11, 0, 0xA923, 0x0923_u32),
        (16, 12, 11, 1, 0xA123, 0x0123),
        (16, 12, 11, 1, 0x5923, 0xF923),
        (16, 12, 15, 0, 0xA923, 0xA920),
        (16, 12, 0, 0, 0xA923, 0x0923),
        (16, 16, 15, 1, 0xA923, 0xA923),
        (8, 7, 6, 0, 0xC1, 0x41),
        (32, 24, 23, 0, 0x5580_0001, 0x0080_0001),
    ] {
        let mut it = image("2", bits, |_, _| before);
        for (tag, value) in [(tags::BITS_STORED, stored), (tags::HIGH_BIT, high), (tags::PIXEL_REPRESENTATION, signed)]
        {
            set_number(&mut it, tag, value);
        }
        let expected = after.to_le_bytes()[..usize::from(bits / 8)].repeat(usize::from(SIDE * SIDE));
        assert!(run(&it, &[]).1.ends_with(&expected), "{before:x} in {stored} bits up to {high}");
    }
}
