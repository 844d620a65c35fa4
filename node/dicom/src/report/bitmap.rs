//! Decodes Windows bitmaps: with a palette, run-length encoded, or with any colour masks. Alpha is ignored, because frame
//! grabbers leave it zero.

/// The header of OS/2, with 16-bit sides and three bytes a colour.
const CORE_HEADER_BYTES: usize = 12;
const MASKS_AT: usize = 54;

#[derive(Clone, Copy)]
enum Coding {
    Indices,
    Runs,
    /// Of red, green and blue. None is zero.
    Masks([u32; 3]),
}

pub(super) struct Bitmap<'a> {
    pub width: usize,
    pub height: usize,
    is_upwards: bool,
    bits: usize,
    coding: Coding,
    palette: Vec<[u8; 3]>,
    data: &'a [u8],
}

fn little_endian(file: &[u8], at: usize, bytes: usize) -> Option<u32> {
    Some(file.get(at..at + bytes)?.iter().rev().fold(0_u32, |sum, it| (sum << 8) | u32::from(*it)))
}

/// The masked bits, scaled to a byte.
fn channel(pixel: u32, mask: u32) -> u8 {
    (u64::from(pixel & mask) * 255 / u64::from(mask)) as u8
}

impl<'a> Bitmap<'a> {
    pub fn parse(file: &'a [u8]) -> Option<Self> {
        let (short, long) = (|at: usize| little_endian(file, at, 2), |at: usize| little_endian(file, at, 4));
        let (start, header) = (long(10)? as usize, long(14)? as usize);
        let [width, height, bits, compression, colour_bytes]: [u32; 5] = match header {
            CORE_HEADER_BYTES => [short(18)?, short(20)?, short(24)?, 0, 3],
            40.. => [long(18)?, long(22)?, short(28)?, long(30)?, 4],
            _ => return None,
        };
        let mask = |index: usize| long(MASKS_AT + 4 * index).filter(|it| *it != 0 && start >= MASKS_AT + 12);
        let coding = match (compression, bits) {
            (0, 1 | 2 | 4 | 8) => Coding::Indices,
            (1, 8) | (2, 4) => Coding::Runs,
            (0, 16) => Coding::Masks([0x7c00, 0x03e0, 0x001f]),
            (0, 24 | 32) => Coding::Masks([0x00ff_0000, 0xff00, 0xff]),
            (3 | 6, 16 | 32) => Coding::Masks([mask(0)?, mask(1)?, mask(2)?]),
            _ => return None,
        };
        let colours = file.get(14 + header..start)?.chunks_exact(colour_bytes as usize);
        Some(Self {
            width: width as usize,
            height: height.cast_signed().unsigned_abs() as usize,
            is_upwards: height.cast_signed() > 0,
            bits: bits as usize,
            coding,
            palette: colours.take(256).map(|it| [it[2], it[1], it[0]]).collect(),
            data: file.get(start..)?,
        })
    }

    /// Appends the rows from the top. The caller has bounded the size.
    pub fn decode(&self, rgb: &mut Vec<u8>) -> Option<()> {
        let expanded = if matches!(self.coding, Coding::Runs) { Some(self.expand_runs()?) } else { None };
        let (data, bits, stride): (&[u8], usize, usize) = match &expanded {
            Some(indices) => (indices.as_slice(), 8, self.width),
            None => (self.data, self.bits, (self.width * self.bits).div_ceil(32) * 4),
        };
        for line in 0..self.height {
            let stored = if self.is_upwards { self.height - 1 - line } else { line };
            let row = data.get(stored * stride..)?;
            for column in 0..self.width {
                if let Coding::Masks(masks) = self.coding {
                    let pixel = little_endian(row, column * bits / 8, bits / 8)?;
                    rgb.extend(masks.map(|mask| channel(pixel, mask)));
                } else {
                    rgb.extend(*self.palette.get(usize::from(index_at(row, column, bits)?))?);
                }
            }
        }
        Some(())
    }

    /// One palette index a byte. Skipped pixels get the first colour, and runs may include a row's padding.
    fn expand_runs(&self) -> Option<Vec<u8>> {
        let (mut indices, mut rest) = (vec![0_u8; self.width * self.height], self.data);
        let (mut x, mut y) = (0_usize, 0_usize);
        while y < self.height {
            let (count, packed): (usize, &[u8]) = match rest.split_off(..2)? {
                [0, 0] => {
                    (x, y) = (0, y + 1);
                    continue;
                }
                [0, 1] => break,
                [0, 2] => {
                    let jump = rest.split_off(..2)?;
                    (x, y) = (x + usize::from(jump[0]), y + usize::from(jump[1]));
                    continue;
                }
                [0, count] => {
                    let count = usize::from(*count);
                    (count, rest.split_off(..(count * self.bits).div_ceil(16) * 2)?)
                }
                run => (usize::from(run[0]), &run[1..]),
            };
            if x + count > self.width.next_multiple_of(32 / self.bits) {
                return None;
            }
            let period = 8 * packed.len() / self.bits;
            for (at, index) in indices[y * self.width..][..self.width].iter_mut().skip(x).take(count).enumerate() {
                *index = index_at(packed, at % period, self.bits)?;
            }
            x += count;
        }
        Some(indices)
    }
}

fn index_at(packed: &[u8], position: usize, bits: usize) -> Option<u8> {
    let bit = position * bits;
    Some((*packed.get(bit / 8)? << (bit % 8)) >> (8 - bits))
}
