//! Compresses the blocks that nodes exchange, without loss: Zstandard, after a reversible prediction of pixels.
//!
//! A layout affects only a block's size, never its decoded bytes. Blocks have no checksum, so the caller must verify
//! what it decodes. docs/formats.md defines the format, and docs/benchmarks.md compares it with other codecs.

mod layout;
mod prediction;
#[cfg(test)]
mod tests;

use std::io;

pub use layout::{PixelLayout, Raster, SampleFormat, is_compressed_syntax};
use prediction::Region;
use zstd::bulk::Compressor;

/// The most that a block may decode to.
pub const DECODED_BYTES_MAX: usize = 2 << 20;

/// A group that shrinks by less than this share is not worth decoding.
const SAVING_PERCENT_MIN: usize = 5;

/// Prediction errors have few repeats, so a higher level does not make them smaller.
const PIXELS_LEVEL: i32 = 1;
const BYTES_LEVEL: i32 = 3;

// The methods, which a block's first byte names.
const STORED: u8 = 0;
const ZSTANDARD: u8 = 1;
const PREDICTED: u8 = 2;

/// Why a block was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the compressed block is corrupt, or uses an unknown method")]
pub struct CorruptBlock;

/// Compresses `group`, which starts at `offset` in its object. `None` means that it is better sent as it is.
pub fn compress_group(group: &[u8], offset: u64, layout: Option<&PixelLayout>) -> Option<Vec<u8>> {
    if group.len() > DECODED_BYTES_MAX {
        return None;
    }
    let block = match layout.and_then(|layout| Region::within(layout, offset, group.len())) {
        Some(region) => predicted(group, &region),
        None => frames(vec![ZSTANDARD], [group], BYTES_LEVEL),
    };
    block.ok().filter(|block| block.len() * 100 <= group.len() * (100 - SAVING_PERCENT_MIN))
}

/// Compresses at most [`DECODED_BYTES_MAX`] bytes of any kind. The block is at most one byte longer than they are.
pub fn compress_bytes(bytes: &[u8]) -> Vec<u8> {
    compress_group(bytes, 0, None).unwrap_or_else(|| [&[STORED], bytes].concat())
}

/// Decodes a block to exactly `size` bytes. It takes three times `size` of memory and Zstandard's fixed context,
/// whatever the block declares.
pub fn decompress(block: &[u8], size: usize) -> Result<Vec<u8>, CorruptBlock> {
    if size > DECODED_BYTES_MAX || block.len() > size + 1 {
        return Err(CorruptBlock);
    }
    match block {
        [STORED, bytes @ ..] if bytes.len() == size => Ok(bytes.to_vec()),
        [ZSTANDARD, frames @ ..] => decode_frames(frames, size),
        [PREDICTED, rest @ ..] => {
            let (header, frames) = rest.split_first_chunk().ok_or(CorruptBlock)?;
            let region = Region::from_header(*header, size).ok_or(CorruptBlock)?;
            let mut bytes = decode_frames(frames, size)?;
            region.restore(&mut bytes);
            Ok(bytes)
        }
        _ => Err(CorruptBlock),
    }
}

/// Each plane gets its own frame, because their statistics differ.
fn predicted(group: &[u8], region: &Region) -> io::Result<Vec<u8>> {
    let (planes, range) = (region.planes(group), region.range());
    let parts = [&group[..range.start]].into_iter().chain(planes.iter().map(Vec::as_slice));
    frames([&[PREDICTED], &region.header()[..]].concat(), parts.chain([&group[range.end..]]), PIXELS_LEVEL)
}

/// Appends one Zstandard frame for each part that is not empty.
fn frames<'a>(mut block: Vec<u8>, parts: impl IntoIterator<Item = &'a [u8]>, level: i32) -> io::Result<Vec<u8>> {
    let mut compressor = Compressor::new(level)?;
    for part in parts.into_iter().filter(|part| !part.is_empty()) {
        block.extend_from_slice(&compressor.compress(part)?);
    }
    Ok(block)
}

/// Decodes in one pass into a buffer of our size. Unlike the streaming decoder, this allocates no window of the size
/// that a frame asks for.
fn decode_frames(frames: &[u8], size: usize) -> Result<Vec<u8>, CorruptBlock> {
    let mut bytes = vec![0; size];
    match zstd::bulk::decompress_to_buffer(frames, &mut bytes) {
        Ok(decoded) if decoded == size => Ok(bytes),
        _ => Err(CorruptBlock),
    }
}
