//! Chooses the rows of a tally. Each site has a fixed room, so the size says nothing about the counts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;

use super::wire::{HEADER_BYTES_MAX, KEY_ROW_BYTES_MAX, ROW_BYTES_MAX, Row, Tally};
use crate::features::sealed_tally::{PADDED_BYTES_MAX, pad};

/// This month, the previous one, and at least one other. Usual rows are far smaller than the largest.
const ROWS_MIN: usize = 3;

/// By month: what a site's row said when it was last sent, and in which round that was.
pub(super) type Sent = BTreeMap<u32, (Row, u64)>;

/// One regulator's commands in the making: the size and the rows of each.
#[derive(Default)]
pub(super) struct Parts {
    parts: Vec<(usize, Vec<Row>)>,
}

pub(super) fn room_for(site: &SiteId, is_own: bool) -> usize {
    ROWS_MIN * if is_own { ROW_BYTES_MAX } else { KEY_ROW_BYTES_MAX + site.as_str().len() }
}

impl Parts {
    /// Adds the rows of one site that fit: this and the previous month, the changed ones, and then the others in turn.
    pub fn add(&mut self, mut rows: Vec<&Row>, room: usize, month: u32, sent: &mut Sent) {
        let recent = [month, if month % 100 == 1 { month - 100 + 11 } else { month - 1 }];
        let is_sent = |sent: &Sent, row: &Row| sent.get(&row.month).is_some_and(|it| it.0 == *row);
        rows.sort_by_cached_key(|row| {
            (!recent.contains(&row.month), is_sent(sent, row), sent.get(&row.month).map(|it| it.1), Reverse(row.month))
        });
        let (round, mut bytes) = (sent.values().map(|it| it.1 + 1).max().unwrap_or(0), 0);
        let fitting = rows.iter().copied().take_while(|row| {
            bytes += encode(*row).len();
            bytes <= room
        });
        let fitting = Vec::from_iter(fitting.cloned());
        sent.extend(fitting.iter().map(|row| (row.month, (row.clone(), round))));
        match self.parts.last_mut().filter(|it| it.0 + room <= PADDED_BYTES_MAX) {
            Some(part) => {
                part.0 += room;
                part.1.extend(fitting);
            }
            None => self.parts.push((HEADER_BYTES_MAX + room, fitting)),
        }
    }

    pub fn padded(self, header: &Tally) -> Vec<Vec<u8>> {
        self.parts.into_iter().map(|(bytes, rows)| pad(&Tally { rows, ..*header }, bytes)).collect()
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::UnixMillis;

    use super::*;
    use crate::features::measures::Measure;
    use crate::features::sealed_tally::unpad;

    fn rows(months: &[u32], count: u64) -> Vec<Row> {
        let cell =
            |month: &u32| ((*month, "county".parse().unwrap()), [(Measure::Avoided, count)].into_iter().collect());
        Tally::of(UnixMillis(0), months.iter().map(cell)).rows
    }

    #[test]
    fn two_months_always_go_then_the_changed_ones_and_then_the_others_in_turn() {
        let (mut rows, mut sent) = (rows(&[202_609, 202_610, 202_611, 202_612, 202_701], 1), Sent::new());
        let third = [202_611, 202_610, 202_609, 202_611, 202_611, 202_610, 202_609];
        for (day, third) in third.into_iter().enumerate() {
            rows[2].examinations.add(Measure::Avoided, i64::from(day == 4));
            let mut parts = Parts::default();
            parts.add(rows.iter().collect(), 3 * encode(&rows[0]).len(), 202_701, &mut sent);
            let tally: Tally = unpad(&parts.padded(&Tally::of(UnixMillis(0), []))[0]).unwrap();
            assert_eq!(Vec::from_iter(tally.rows.iter().map(|it| it.month)), [202_701, 202_612, third]);
        }
    }

    #[test]
    fn the_sizes_depend_only_on_the_sites() {
        for rows in [Vec::new(), rows(&Vec::from_iter((2001..2100).map(|year| year * 100 + 1)), u64::MAX)] {
            let (mut parts, room) = (Parts::default(), room_for(&"county".parse().unwrap(), true));
            (0..64).for_each(|_| parts.add(rows.iter().collect(), room, 202_701, &mut Sent::new()));
            let padded = parts.padded(&Tally::of(UnixMillis(0), []));
            assert_eq!(Vec::from_iter(padded.iter().map(Vec::len)), [15_648, 15_648, 7_248]);
        }
    }
}
