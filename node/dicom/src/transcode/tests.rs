//! Hand-written data sets in each uncompressed encoding, and RLE. The system tests compare the other codecs with pydicom.

use proptest::prelude::*;

use super::*;
use crate::source::in_memory;
use crate::syntax::{DEFLATED, EXPLICIT_BIG, Encoding, RLE_LOSSLESS};
use crate::testing::{DataSetBuilder, deflate};

fn convert(bytes: &[u8], from: &str, target: Target) -> Result<Vec<u8>, String> {
    let uid = Uid::parse(from).expect("a UID");
    let open = || Ok(in_memory(bytes, &TransferSyntax::of(&uid)));
    let (mut out, opened) = (Vec::new(), Transcoded::open(&open, &uid, target));
    opened.map_err(|error| error.to_string())?.read_to_end(&mut out).map_err(|error| error.to_string())?;
    Ok(out)
}

fn native(encoding: Encoding) -> Vec<u8> {
    let word = |value: u16| if encoding.order == ByteOrder::Big { value.to_be_bytes() } else { value.to_le_bytes() };
    let mut out = DataSetBuilder::new(encoding);
    out.header(0x0008, 0x1140, "SQ", u32::MAX).header(0xFFFE, 0xE000, "", u32::MAX);
    out.text(0x0008, 0x1155, "UI", b"1.2").header(0xFFFE, 0xE00D, "", 0).header(0xFFFE, 0xE0DD, "", 0);
    out.text(0x0010, 0x0010, "PN", b"\xCD\xF5").text(0x0028, 0x0009, "AT", &[word(0x18), word(0x1063)].concat());
    out.number(0x0028, 0x0100, 16).number(0x0028, 0x0103, 1).text(0x0028, 0x0106, "SS", &word(0xFFFE));
    out.text(0x7FE0, 0x0010, "OW", &word(0x0102).repeat(PIECE_BYTES));
    out.into_bytes()
}

#[test]
fn uncompressed_syntaxes_give_the_same_data_set() {
    let [implicit, explicit, big] =
        [Encoding::IMPLICIT_LITTLE, Encoding::EXPLICIT_LITTLE, Encoding::EXPLICIT_BIG].map(native);
    let sources = [
        (IMPLICIT_LITTLE, &implicit),
        (EXPLICIT_LITTLE, &explicit),
        (EXPLICIT_BIG, &big),
        (DEFLATED, &deflate(&explicit)),
    ];
    for (from, bytes) in sources {
        for (target, expected) in [(Target::ExplicitLittle, &explicit), (Target::ImplicitLittle, &implicit)] {
            assert!(convert(bytes, from, target).as_ref() == Ok(expected), "{from} to {target:?}");
        }
    }
}

/// Frames of one RGB pixel.
fn colour(planar: u16, frames: &str) -> DataSetBuilder {
    let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    out.number(0x0028, 0x0002, 3).text(0x0028, 0x0004, "CS", b"RGB").number(0x0028, 0x0006, planar);
    out.text(0x0028, 0x0008, "IS", frames.as_bytes()).number(0x0028, 0x0010, 1).number(0x0028, 0x0011, 1);
    out.number(0x0028, 0x0100, 8);
    out
}

#[test]
fn fragments_with_a_defined_length_are_not_passed_on_as_native_pixels() {
    let mut out = colour(0, "1");
    out.text(0x7FE0, 0x0010, "OB", b"\xFE\xFF\0\xE0\0\0\0\0");
    let refusal = convert(&out.into_bytes(), RLE_LOSSLESS, Target::ExplicitLittle).unwrap_err();
    assert!(refusal.contains("defined length"), "{refusal}");
}

fn rle(pixels: &[[u8; 3]]) -> Vec<u8> {
    let frame = |pixel: &[u8; 3]| {
        let mut frame = [3_u32, 64, 66, 68].map(u32::to_le_bytes).concat();
        frame.resize(64, 0);
        frame.extend(pixel.iter().flat_map(|sample| [0, *sample]));
        frame
    };
    let frames: Vec<_> = pixels.iter().map(frame).collect();
    let mut out = colour(1, &pixels.len().to_string());
    out.fragments(b"", &frames.iter().map(Vec::as_slice).collect::<Vec<_>>());
    out.into_bytes()
}

#[test]
fn frames_are_joined_and_padded() {
    let mut expected = colour(0, "3");
    expected.text(0x7FE0, 0x0010, "OB", &[1, 2, 3, 4, 5, 6, 7, 8, 9]);
    let found = convert(&rle(&[[1, 2, 3], [4, 5, 6], [7, 8, 9]]), RLE_LOSSLESS, Target::ExplicitLittle);
    assert_eq!(found, Ok(expected.into_bytes()));
}

#[test]
fn lossy_jpeg_of_12_bits_keeps_its_range_and_sign() {
    use libjpeg_turbo_rs::{Subsampling, precision};
    for (stored, representation, expected) in [(3000, 0, 3000_i16), (4000, 1, -96)] {
        let mut frame = precision::compress_12bit(&[stored; 64], 8, 8, 1, 100, Subsampling::S444).expect("a JPEG");
        frame.resize(frame.len().next_multiple_of(2), 0);
        let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
        out.number(0x0028, 0x0002, 1).text(0x0028, 0x0004, "CS", b"MONOCHROME2");
        out.number(0x0028, 0x0010, 8).number(0x0028, 0x0011, 8).number(0x0028, 0x0100, 16);
        out.number(0x0028, 0x0101, 12).number(0x0028, 0x0103, representation).fragments(b"", &[&frame[..]]);
        let found = convert(&out.into_bytes(), "1.2.840.10008.1.2.4.51", Target::ExplicitLittle).expect("pixels");
        assert!(found.ends_with(&expected.to_le_bytes().repeat(64)), "{stored}");
    }
}

#[test]
fn a_header_that_contradicts_the_data_set_reaches_no_codec() {
    let table: [(&str, &[u8], &str); 4] = [
        ("4.50", b"\xFF\xD8\xFF\xC0\0\x0B\x08\xFF\xFF\xFF\xFF\x01\x01\x11\0", "[65535, 65535, 1] rows"),
        ("4.51", b"\xFF\xD8\xFF\xC1\0\x0B\x0C\0\x01\0\x01\x01\x01\x11\0", "lossy JPEG of 12 bits"),
        ("4.90", b"not a codestream", "no valid header"),
        ("4.102", b"a video", "cannot convert transfer syntax"),
    ];
    for (syntax, frame, expected) in table {
        let mut out = colour(0, "1");
        out.fragments(b"", &[frame]);
        let found = convert(&out.into_bytes(), &format!("1.2.840.10008.1.2.{syntax}"), Target::ExplicitLittle);
        assert!(found.as_ref().is_err_and(|error| error.contains(expected)), "{found:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(36), ..ProptestConfig::default() })]

    #[test]
    fn a_mutated_object_gives_an_error_or_an_even_length(at in any::<usize>(), with in any::<u8>()) {
        let mut bytes = rle(&[[1, 2, 3], [4, 5, 6]]);
        let at = at % bytes.len();
        bytes[at] = with;
        let found = convert(&bytes, RLE_LOSSLESS, Target::ImplicitLittle);
        prop_assert!(found.map_or(true, |bytes| bytes.len() % 2 == 0));
    }
}
