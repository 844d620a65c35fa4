//! Bounds on the readings' turnaround. A case is requested after its scan and before the next round.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Instant;

use super::truth::{Exam, Site};

#[derive(Default)]
pub struct Turnaround {
    /// By the examination's number.
    scanned: BTreeMap<usize, Instant>,
    rounds: Vec<Instant>,
    seconds: BTreeMap<Site, (u64, u64)>,
}

impl Turnaround {
    pub fn on_round(&mut self) {
        self.rounds.push(Instant::now());
    }

    pub fn on_scan(&mut self, exam: &Exam) {
        self.scanned.insert(exam.number, Instant::now());
    }

    /// The report was signed between `submitted` and now.
    pub fn on_report(&mut self, exam: &Exam, submitted: Instant) {
        let Some(&scanned) = self.scanned.get(&exam.number) else { return };
        let listed = self.rounds.iter().copied().find(|began| *began > scanned).unwrap_or(submitted);
        let (least, most) = self.seconds.entry(exam.site).or_default();
        *least += (submitted - listed).as_secs();
        *most += scanned.elapsed().as_secs() + 1;
    }

    /// Summed over a township's reported cases.
    pub fn seconds(&self, site: Site) -> RangeInclusive<u64> {
        self.seconds.get(&site).map_or(0..=0, |&(least, most)| least..=most)
    }
}
