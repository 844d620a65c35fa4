//! Reads the input as a compressed block, and compresses it as a group. Its first three bytes choose size and layout.
#![no_main]

use std::num::NonZeroU16;

use tessera_codec::{
    PixelLayout, Raster, SampleFormat, compress_bytes, compress_group, decompress, decompress_into, decompress_leading,
};

const MEGABYTES_MAX: usize = 10;
const SEED_BYTES: usize = 3000;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(input));
});

fn check(input: &[u8]) {
    let Some((&[first, second, third], bytes)) = input.split_first_chunk() else { return };
    let size = u32::from_le_bytes([first, second, third, 0]) as usize;
    let leading = decompress_leading(bytes, size);
    if let Ok(decoded) = decompress(bytes, size) {
        assert_eq!(decoded.len(), size);
        assert!(decoded.starts_with(&leading.expect("a valid block has leading bytes")));
        let mut out = vec![0xaa; size];
        assert_eq!(decompress_into(bytes, &mut out).map(|()| out), Ok(decoded));
    }
    let layout = layout(SampleFormat::ALL[usize::from(first) % SampleFormat::ALL.len()], second);
    let block = compress_group(bytes, third.into(), Some(&layout)).unwrap_or_else(|| compress_bytes(bytes));
    assert_eq!(decompress(&block, bytes.len()).as_deref(), Ok(bytes));
    if let Ok(leading) = decompress_leading(&block[..block.len() / 2], bytes.len()) {
        assert!(bytes.starts_with(&leading));
    }
}

fn layout(format: SampleFormat, columns: u8) -> PixelLayout {
    let raster = NonZeroU16::new(columns.into()).map(|columns| Raster { bytes: 2800, columns, format });
    PixelLayout { start: 100, raster }
}

fn seeds() -> Vec<Vec<u8>> {
    let group: Vec<u8> = (0..SEED_BYTES).map(|at| (at % 60 * (at / 60) / 16) as u8).collect();
    let predicted = SampleFormat::ALL.map(|format| compress_group(&group, 0, Some(&layout(format, 60))));
    let blocks = predicted.into_iter().flatten().chain([compress_bytes(&group)]);
    blocks.map(|block| [&SEED_BYTES.to_le_bytes()[..3], &block].concat()).collect()
}
