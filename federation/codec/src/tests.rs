//! Tests the block format: golden blocks, round trips and corrupt blocks.

mod reference;

use std::num::NonZeroU16;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;

const SAMPLE_BYTES: usize = 240;

/// Blocks of [`sample`]: Zstandard alone, then each sample format with 5 columns and pixels in bytes 1 to 234. A
/// separate implementation wrote them. Never change them.
const GOLDEN: [&str; 7] = [
    "0128b52ffd20f0a50000680080ff7f0110f03320c80590000100e053e50b",
    "0200050001000000ea00000028b52ffd20f0fd0000c000807f80820fe034edc73dabcd8037437110703320c805900100aba74a18",
    "02010500010000004e00000028b52ffd20f0fd0000a800017022620cff1110706f0060c8c8103320c8059003042806b4016d6e11",
    "02020500010000007500000028b52ffd20f03d0100f000fffedd46d56f1ffedd1c652000032260340a020322952a023320c80590\
     020006a489495abe",
    "02030500010000007500000028b52ffd20f03d0100f00000fedd46d56ffdde4546654fff032260340a032260602a083320c80590\
     020006a489495abe",
    "02040500010000007500000028b52ffd20f03d0100f00001fb21603509052621693507fe03dc44d6701ad8dce5d6523320c80590\
     020006a489495abe",
    "02050500010000007500000028b52ffd20f03d0100f000fefb21603509fcfb21362b070103dc44d6700303dcd666523320c80590\
     020006a489495abe",
];

fn sample() -> Vec<u8> {
    [0x00, 0x80, 0xff, 0x7f, 0x01, 0x10, 0xf0, 0x33, 0x20, 0xc8, 0x05, 0x90].repeat(SAMPLE_BYTES / 12)
}

fn golden() -> [Vec<u8>; 7] {
    GOLDEN.map(|block| hex::decode(block).expect("hexadecimal"))
}

fn layout(start: u64, bytes: u32, columns: u16, format: SampleFormat) -> PixelLayout {
    PixelLayout { start, raster: NonZeroU16::new(columns).map(|columns| Raster { bytes, columns, format }) }
}

fn noise(random: &mut ChaCha8Rng, size: usize) -> Vec<u8> {
    let mut bytes = vec![0; size];
    random.fill(&mut bytes[..]);
    bytes
}

/// 128 rows of 200 pixels. Each is the sum of a random value for its row and one for its column, which crosses zero in
/// the signed formats.
fn image(random: &mut ChaCha8Rng, format: SampleFormat) -> Vec<u8> {
    let mut level = 0;
    let mut walk = |_| {
        level = (level + random.random_range(-8i16..=8)).clamp(-60, 60);
        level
    };
    let columns: Vec<i16> = (0..200).map(&mut walk).collect();
    let values = (0..128).map(walk).flat_map(|row| columns.iter().map(move |column| row + column));
    let pixel = |value: i16| match format {
        SampleFormat::Unsigned8 => vec![(value + 128) as u8],
        SampleFormat::Rgb8 => vec![(value + 130) as u8, (value + 128) as u8, (value + 125) as u8],
        SampleFormat::Unsigned16Little => (value + 1024).to_le_bytes().into(),
        SampleFormat::Signed16Little => value.to_le_bytes().into(),
        SampleFormat::Unsigned16Big => (value + 1024).to_be_bytes().into(),
        SampleFormat::Signed16Big => value.to_be_bytes().into(),
    };
    values.flat_map(pixel).collect()
}

#[test]
fn golden_blocks_decode() {
    for block in golden() {
        assert_eq!(decompress(&block, SAMPLE_BYTES), Ok(sample()), "{}", hex::encode(&block));
    }
    assert_eq!(decompress(&[0, 7, 8], 2), Ok(vec![7, 8]));
}

#[test]
fn prediction_beats_zstandard_alone_at_any_alignment() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for format in SampleFormat::ALL {
        let pixels = image(&mut random, format);
        let object = [&noise(&mut random, 101), &pixels[..], b"trailing element"].concat();
        let layout = layout(101, pixels.len() as u32, 200, format);
        for offset in [0, 1000, 1001, 1002] {
            let group = &object[offset..];
            let block = compress_group(group, offset as u64, Some(&layout)).expect("an image shrinks");
            assert!(decompress(&block, group.len()).as_deref() == Ok(group), "{format:?} at {offset}");
            let (predicted, plain) = (block.len(), compress_bytes(group).len());
            assert!(predicted * 5 < plain * 4, "{format:?} at {offset}: {predicted} against {plain} bytes");
        }
    }
}

#[test]
fn any_layout_gives_the_same_bytes() {
    let mut random = ChaCha8Rng::seed_from_u64(2);
    let mut methods = [0; 3];
    for case in 0..3000 {
        // Zeros after the noise make the group worth compressing.
        let size = random.random_range(0..600);
        let group = [noise(&mut random, size), vec![0; size]].concat();
        let mut position =
            || [0, 0, 0, 1 << 40, u64::MAX - 400][random.random_range(0..5)] + random.random_range(0..=400);
        let (start, offset) = (position(), position());
        let bytes = [random.random_range(0..8), random.random_range(0..2000), u32::MAX][case % 3];
        let columns = [1, 2, random.random_range(0..100), u16::MAX][case % 4];
        let layout = layout(start, bytes, columns, SampleFormat::ALL[random.random_range(0..6)]);
        let block = compress_group(&group, offset, Some(&layout)).unwrap_or_else(|| compress_bytes(&group));
        let mut out = vec![0xaa; group.len()];
        assert_eq!(decompress_into(&block, &mut out).map(|()| &out), Ok(&group), "{layout:?} at {offset}");
        assert!(group.starts_with(&decompress_leading(&block, group.len()).expect("our block")));
        assert_eq!(decompress(&block, group.len()), Ok(group), "{layout:?} at {offset}");
        methods[usize::from(block[0])] += 1;
    }
    assert!(methods.iter().all(|count| *count > 20), "every method is reached: {methods:?}");
}

#[test]
fn a_header_is_decoded_without_the_pixels() {
    let (mut random, format) = (ChaCha8Rng::seed_from_u64(6), SampleFormat::Signed16Little);
    let header = noise(&mut random, 300);
    let object = [header.clone(), image(&mut random, format)].concat();
    let layout = layout(300, u32::MAX, 200, format);
    let block = compress_group(&object, 0, Some(&layout)).expect("an image shrinks");
    for length in 0..=block.len() {
        match decompress_leading(&block[..length], object.len()) {
            Ok(leading) => assert_eq!(leading, header),
            Err(CorruptBlock) => assert!(length < 330, "cut to {length} bytes"),
        }
    }
    let later = compress_group(&object[1000..], 1000, Some(&layout)).expect("an image shrinks");
    assert_eq!(decompress_leading(&later, object.len() - 1000), Ok(vec![]));

    let [plain, one_frame, ..] = golden();
    assert_eq!(decompress_leading(&plain, SAMPLE_BYTES), Ok(sample()));
    let mut later_pixels = one_frame;
    later_pixels[4] = 3;
    assert_eq!(decompress_leading(&later_pixels, SAMPLE_BYTES), Ok(vec![0x00, 0x80, 0x7f]));
}

#[test]
fn incompressible_bytes_are_stored() {
    let mut random = ChaCha8Rng::seed_from_u64(3);
    for size in [0, 1, 1000, DECODED_BYTES_MAX] {
        let bytes = noise(&mut random, size);
        assert!(compress_group(&bytes, 0, Some(&layout(0, u32::MAX, 512, SampleFormat::Signed16Little))).is_none());
        let block = compress_bytes(&bytes);
        assert_eq!(block.len(), size + 1);
        assert!(decompress(&block, size) == Ok(bytes));
    }
}

#[test]
fn malformed_blocks_are_refused() {
    let [plain, _, rgb, ..] = golden();
    let changed = |at: usize, bytes: &[u8]| [&rgb[..at], bytes, &rgb[at + bytes.len()..]].concat();
    let zeros = |size| [vec![ZSTANDARD], zstd::bulk::compress(&vec![0; size], 1).expect("a frame")].concat();
    let table = [
        ("empty", vec![], 0),
        ("unknown method", changed(0, &[3]), SAMPLE_BYTES),
        ("unknown format", changed(1, &[6]), SAMPLE_BYTES),
        ("no columns", changed(2, &[0, 0]), SAMPLE_BYTES),
        ("pixels end beyond the group", changed(4, &[7]), SAMPLE_BYTES),
        ("largest region", changed(4, &[0xff; 8]), SAMPLE_BYTES),
        ("no pixels", changed(8, &[0; 4]), SAMPLE_BYTES),
        ("trailing byte", [&plain[..], &[0]].concat(), SAMPLE_BYTES),
        ("decodes to more", plain.clone(), SAMPLE_BYTES - 1),
        ("decodes to less", plain, SAMPLE_BYTES + 1),
        ("stores less", vec![STORED, 7], 2),
        ("longer than stored", zeros(1), 1),
        ("bomb", zeros(16 << 20), 1 << 20),
        ("beyond the limit", zeros(DECODED_BYTES_MAX + 1), DECODED_BYTES_MAX + 1),
        ("largest size", vec![STORED], usize::MAX),
    ];
    for (name, block, size) in table {
        assert!(decompress(&block, size).is_err(), "{name}");
    }
}

#[test]
fn damaged_blocks_give_an_error_or_the_announced_size() {
    let mut random = ChaCha8Rng::seed_from_u64(4);
    let mut blocks: Vec<_> = golden().map(|block| (block, SAMPLE_BYTES)).into();
    for format in SampleFormat::ALL {
        let group = &image(&mut random, format)[..6000];
        let block = compress_group(group, 0, Some(&layout(0, 6000, 200, format))).expect("an image shrinks");
        blocks.push((block, group.len()));
    }
    for (block, size) in blocks {
        for length in 0..block.len() {
            assert!(decompress(&block[..length], size).is_err(), "truncated to {length} bytes");
        }
        for case in 0..2000 {
            let mut damaged = block.clone();
            let reach = if case % 2 == 0 { 24 } else { block.len() };
            for _ in 0..random.random_range(1..4) {
                damaged[random.random_range(0..reach)] = random.random();
            }
            assert_eq!(decompress(&damaged, size).map_or(size, |bytes| bytes.len()), size);
        }
        assert!(decompress(&block, size).is_ok(), "a context recovers from errors");
    }
}

#[test]
fn compressed_syntaxes_are_recognised() {
    let standard = |suffix: &str| is_compressed_syntax(&format!("1.2.840.10008.1.2{suffix}"));
    assert_eq!([".4.50", ".4.80", ".4.102", ".4.201", ".5", ".1.99", ".8.1"].map(standard), [true; 7]);
    assert_eq!(["", ".1", ".2", ".1.98"].map(standard), [false; 4]);
    assert!(!is_compressed_syntax("1.2.840.113619.5.2"));
}
