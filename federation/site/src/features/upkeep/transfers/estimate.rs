//! Estimates a transfer's rate and remaining time with exponentially weighted averages.

use super::Counts;

/// A sample's weight falls to 1/e in this time.
const SMOOTHING_S: f64 = 10.0;
/// A shorter measurement says too little.
const MEASURED_S_MIN: f64 = 1.0;
/// After this long without a byte there is no estimate.
const STALLED_S: f64 = 30.0;

/// Bytes and time decay alike, so the first samples are not biased towards zero.
#[derive(Clone, Debug, Default)]
pub struct Estimate {
    last: Option<(u64, Counts)>,
    seconds: f64,
    bytes: f64,
    wire_bytes: f64,
    idle_s: f64,
}

impl Estimate {
    /// Resumed bytes count as done, but not towards the rate. Measuring begins with the first new bytes.
    pub(super) fn sample(&mut self, now_ms: u64, counts: Counts) {
        let last = self.last.replace((now_ms, counts));
        let Some((then_ms, before)) = last.filter(|(_, before)| before.fresh_bytes() > 0) else { return };
        let seconds = now_ms.saturating_sub(then_ms) as f64 / 1e3;
        let (kept, bytes) = ((-seconds / SMOOTHING_S).exp(), counts.fresh_bytes().saturating_sub(before.fresh_bytes()));
        self.seconds = self.seconds * kept + seconds;
        self.bytes = self.bytes * kept + bytes as f64;
        self.wire_bytes = self.wire_bytes * kept + counts.wire_bytes.saturating_sub(before.wire_bytes) as f64;
        self.idle_s = if bytes > 0 { 0.0 } else { self.idle_s + seconds };
    }

    /// Whether the holder has accepted the running attempt.
    pub fn has_begun(&self) -> bool {
        self.last.is_some()
    }

    fn rate(&self, bytes: f64) -> Option<f64> {
        (self.seconds >= MEASURED_S_MIN && self.idle_s < STALLED_S && bytes > 0.0).then(|| bytes / self.seconds)
    }

    pub fn link_bytes_per_s(&self) -> Option<u64> {
        self.rate(self.wire_bytes).map(|rate| rate.round() as u64)
    }

    pub fn remaining_s(&self) -> Option<u64> {
        let (_, counts) = self.last?;
        Some((counts.bytes_total.saturating_sub(counts.bytes_done) as f64 / self.rate(self.bytes)?).round() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1_000_000;

    /// Each phase is its seconds, and the MB that arrive and that are found here in each of them.
    fn after(phases: &[(u64, u64, u64)]) -> Estimate {
        let (mut estimate, mut now_ms) = (Estimate::default(), 0);
        let mut counts = Counts { bytes_total: 1_000 * MB, ..Counts::default() };
        estimate.sample(now_ms, counts);
        for &(seconds, arrived, resumed) in phases {
            for _ in 0..seconds {
                now_ms += 1_000;
                counts.bytes_done += (arrived + resumed) * MB;
                counts.bytes_resumed += resumed * MB;
                counts.wire_bytes += arrived * MB / 2;
                estimate.sample(now_ms, counts);
            }
        }
        estimate
    }

    #[test]
    fn the_remaining_time_follows_the_bytes_that_arrive() {
        for (what, phases, expected) in [
            ("no sample", &[][..], None),
            ("steady", &[(10, 2, 0)], Some(490)),
            ("a slow start", &[(5, 0, 0), (2, 2, 0)], Some(498)),
            ("resumed", &[(1, 2, 800), (9, 2, 0)], Some(90)),
            ("only resumed", &[(5, 0, 100)], None),
            ("one slow second", &[(100, 2, 0), (1, 0, 0)], Some(442)),
            ("slower for good", &[(100, 4, 0), (100, 1, 0)], Some(500)),
            ("stalled", &[(10, 2, 0), (30, 0, 0)], None),
            ("more than announced", &[(11, 100, 0)], Some(0)),
        ] {
            assert_eq!(after(phases).remaining_s(), expected, "{what}");
        }
    }

    #[test]
    fn the_link_rate_counts_compressed_bytes() {
        assert_eq!(after(&[(1, 2, 800), (9, 2, 0)]).link_bytes_per_s(), Some(MB));
    }
}
