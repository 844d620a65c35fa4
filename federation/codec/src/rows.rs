//! Restores rows of samples from their prediction errors, eight samples at a time.
//!
//! Each sample depends on the one before it, even across rows, so rows cannot be restored side by side. Instead a row is
//! cut into eight segments, one for each vector lane, and each starts from a guess of its left neighbour. A further pass
//! starts from the neighbours that the last one found, and stops where it changes nothing. That is soon, because the
//! median often ignores the left neighbour. The result is exact for any input: after `n` passes `n` segments are final.

use std::{array, mem};

use wide::i16x8;

const LANES: usize = 8;

/// The state between the rows of one plane. Vector `i` of a row holds sample `i` of each segment.
pub struct Rows {
    columns: usize,
    /// The length of a segment. The last ones may reach beyond the row, where their values affect no sample.
    segment: usize,
    /// A row in its natural order: first its errors, then its samples.
    line: Vec<i16>,
    errors: Vec<i16x8>,
    samples: Vec<i16x8>,
    above: Vec<i16x8>,
    /// The left neighbours of the segments of `above`.
    diagonals: [i16; LANES],
    /// The sample before the next row.
    left: i16,
    is_first: bool,
}

impl Rows {
    /// The first sample is predicted as the least value. The row above it is flat, so the rest of the first row is
    /// predicted by its left neighbours.
    pub fn new(columns: usize) -> Self {
        let segment = columns.div_ceil(LANES);
        let [errors, samples, above] = array::from_fn(|_| vec![i16x8::ZERO; segment.next_multiple_of(LANES)]);
        let line = vec![0; (segment + 1) * LANES];
        Self { columns, segment, line, errors, samples, above, diagonals: [0; LANES], left: i16::MIN, is_first: true }
    }

    /// The samples of the next row. Only the last row may have fewer errors than columns.
    pub fn restore(&mut self, errors: impl Iterator<Item = i16>) -> &[i16] {
        self.line.iter_mut().zip(errors).for_each(|(slot, error)| *slot = error);
        self.split_into_lanes();
        self.diagonals = self.add_predictions();
        self.join_lanes();
        mem::swap(&mut self.samples, &mut self.above);
        self.left = self.line[self.columns - 1];
        if mem::take(&mut self.is_first) {
            // The second row's first sample has no diagonal neighbour, and is predicted by its left one too.
            self.diagonals[0] = self.line[0];
        }
        &self.line[..self.columns]
    }

    fn split_into_lanes(&mut self) {
        let tiles = self.errors.as_chunks_mut::<LANES>().0;
        let lanes: [_; LANES] = array::from_fn(|lane| &self.line[lane * self.segment..].as_chunks().0[..tiles.len()]);
        for (at, tile) in tiles.iter_mut().enumerate() {
            *tile = i16x8::transpose(array::from_fn(|lane| i16x8::from_array(lanes[lane][at])));
        }
    }

    /// Goes backwards, because the last tile's padding lands on the start of the next segment.
    fn join_lanes(&mut self) {
        // A row has at most `u16::MAX` columns. Saying so removes the loop's overflow checks.
        let segment = usize::from(self.segment as u16);
        for (at, tile) in self.samples.as_chunks().0.iter().enumerate().rev() {
            let line = &mut self.line[at * LANES..][..(LANES - 1) * segment + LANES];
            for (lane, samples) in i16x8::transpose(*tile).iter().enumerate() {
                line[lane * segment..lane * segment + LANES].copy_from_slice(&samples.to_array());
            }
        }
    }

    /// Returns the left neighbours of the segments.
    fn add_predictions(&mut self) -> [i16; LANES] {
        let mut lefts = self.diagonals;
        lefts[0] = self.left;
        self.pass::<false>(lefts);
        loop {
            lefts[1..].copy_from_slice(&self.samples[self.segment - 1].to_array()[..LANES - 1]);
            if self.pass::<true>(lefts) {
                return lefts;
            }
        }
    }

    /// Returns whether it met the previous pass, whose remaining samples then stand.
    fn pass<const IS_REPEAT: bool>(&mut self, lefts: [i16; LANES]) -> bool {
        let mut left = i16x8::from_array(lefts);
        let mut diagonal = i16x8::from_array(self.diagonals);
        for ((sample, &above), &error) in self.samples[..self.segment].iter_mut().zip(&self.above).zip(&self.errors) {
            left = (error + above + left) - left.max(above.min(diagonal)).min(above.max(diagonal));
            if IS_REPEAT && left.simd_eq(*sample).all() {
                return true;
            }
            (*sample, diagonal) = (left, above);
        }
        false
    }
}
