//! Writes blocks. Its choices affect their size and speed, but not the format.

use zstd::zstd_safe::{CCtx, CParameter, ResetDirective};

use crate::pool::Scratch;
use crate::prediction::Region;
use crate::{PREDICTED, ZSTANDARD};

/// Room for the headers of a block and its frames.
const SPARE_BYTES: usize = 1024;

const BYTES: &[CParameter] = &[CParameter::CompressionLevel(3)];
/// Screen captures and clips have 8 bits, and repeat text and parts of frames.
const NARROW_PLANE: &[CParameter] = &[CParameter::CompressionLevel(1)];
/// A scanner's noise repeats only by chance, and such matches cost time and space. A small table finds few of them,
/// but still the runs of the background.
const WIDE_PLANE: &[CParameter] = &[CParameter::CompressionLevel(1), CParameter::HashLog(8), CParameter::MinMatch(7)];

#[derive(Default)]
pub struct Encoder {
    context: CCtx<'static>,
    planes: Scratch,
    block: Scratch,
}

impl Encoder {
    /// Each plane gets its own frame, because their statistics differ. So do the bytes before the pixels, which can then
    /// be decoded alone.
    pub fn encode(&mut self, group: &[u8], region: Option<&Region>) -> Option<&[u8]> {
        let block = self.block.get(group.len() + SPARE_BYTES);
        let Some(region) = region else { return write(&mut self.context, block, &[ZSTANDARD], [(group, BYTES)]) };
        let range = region.range();
        let planes = self.planes.get(range.len());
        region.predict(&group[range.clone()], planes);
        let parameters = if region.is_wide() { WIDE_PLANE } else { NARROW_PLANE };
        let planes = planes.chunks(region.pixels()).map(|plane| (plane, parameters));
        let parts = [(&group[..range.start], BYTES)].into_iter().chain(planes).chain([(&group[range.end..], BYTES)]);
        write(&mut self.context, block, &[&[PREDICTED], &region.header()[..]].concat(), parts)
    }
}

/// Writes `header`, and one frame for each part that is not empty. `None` if they do not fit.
fn write<'block, 'part>(
    context: &mut CCtx,
    block: &'block mut [u8],
    header: &[u8],
    parts: impl IntoIterator<Item = (&'part [u8], &'part [CParameter])>,
) -> Option<&'block [u8]> {
    let mut length = header.len();
    block[..length].copy_from_slice(header);
    for (part, parameters) in parts.into_iter().filter(|(part, _)| !part.is_empty()) {
        context.reset(ResetDirective::SessionAndParameters).ok()?;
        for parameter in parameters {
            context.set_parameter(*parameter).ok()?;
        }
        length += context.compress2(&mut block[length..], part).ok()?;
    }
    Some(&block[..length])
}
