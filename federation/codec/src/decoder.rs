//! Parses and decodes blocks, which may come from anyone.

use zstd::zstd_safe::{DCtx, find_frame_compressed_size};

use crate::pool::Scratch;
use crate::prediction::Region;
use crate::{CorruptBlock, DECODED_BYTES_MAX, PREDICTED, STORED, ZSTANDARD};

pub enum Block<'a> {
    Stored(&'a [u8]),
    Zstandard(&'a [u8]),
    Predicted(Region, &'a [u8]),
}

impl<'a> Block<'a> {
    /// Reads the header of a block that decodes to `size` bytes.
    pub fn parse(block: &'a [u8], size: usize) -> Result<Self, CorruptBlock> {
        if size > DECODED_BYTES_MAX || block.len() > size + 1 {
            return Err(CorruptBlock);
        }
        match block {
            [STORED, bytes @ ..] if bytes.len() == size => Ok(Self::Stored(bytes)),
            [ZSTANDARD, frames @ ..] => Ok(Self::Zstandard(frames)),
            [PREDICTED, rest @ ..] => {
                let (header, frames) = rest.split_first_chunk().ok_or(CorruptBlock)?;
                Ok(Self::Predicted(Region::from_header(*header, size).ok_or(CorruptBlock)?, frames))
            }
            _ => Err(CorruptBlock),
        }
    }
}

#[derive(Default)]
pub struct Decoder {
    context: DCtx<'static>,
    decoded: Scratch,
}

impl Decoder {
    /// `out` has the size with which the block was parsed.
    pub fn decode(&mut self, block: &Block, out: &mut [u8]) -> Result<(), CorruptBlock> {
        match block {
            Block::Stored(bytes) => out.copy_from_slice(bytes),
            Block::Zstandard(frames) => decode_frames(&mut self.context, frames, out)?,
            Block::Predicted(region, frames) => {
                let (decoded, range) = (self.decoded.get(out.len()), region.range());
                decode_frames(&mut self.context, frames, decoded)?;
                out[..range.start].copy_from_slice(&decoded[..range.start]);
                out[range.end..].copy_from_slice(&decoded[range.end..]);
                region.restore(&decoded[range.clone()], &mut out[range]);
            }
        }
        Ok(())
    }

    /// The first `length` of the `size` bytes that `frames` decode to. Our encoder gives them a frame of their own, but
    /// the format does not require it.
    pub fn leading(&mut self, frames: &[u8], length: usize, size: usize) -> Result<Vec<u8>, CorruptBlock> {
        if length == 0 {
            return Ok(Vec::new());
        }
        let first = find_frame_compressed_size(frames).ok().and_then(|end| frames.get(..end)).ok_or(CorruptBlock)?;
        let mut bytes = vec![0; length];
        if decode_frames(&mut self.context, first, &mut bytes).is_err() {
            let decoded = self.decoded.get(size);
            decode_frames(&mut self.context, frames, decoded)?;
            bytes.copy_from_slice(&decoded[..length]);
        }
        Ok(bytes)
    }
}

/// Fills `out` in one pass. Unlike the streaming decoder, this allocates no window of the size that a frame asks for.
fn decode_frames(context: &mut DCtx, frames: &[u8], out: &mut [u8]) -> Result<(), CorruptBlock> {
    match context.decompress(out, frames) {
        Ok(decoded) if decoded == out.len() => Ok(()),
        _ => Err(CorruptBlock),
    }
}
