//! The true counts of each site and month, by the rules of docs/reference/figures.md.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use crate::rehearsal::alliance::outage_of;
use crate::rehearsal::calendar;
use crate::rehearsal::driver::Host;
use crate::rehearsal::options::Options;
use crate::rehearsal::truth::{Finding, Person, Site, Study, Truth};

/// A backfill has four requests of 64 keys under way.
const KEYS_IN_FLIGHT: usize = 256;

#[derive(Clone, Default)]
pub struct Cell(pub BTreeMap<&'static str, u64>);

impl Cell {
    fn add(&mut self, name: &'static str, count: impl Into<u64>) {
        *self.0.entry(name).or_default() += count.into();
    }

    pub fn sum(&self, names: &[&str]) -> u64 {
        names.iter().filter_map(|name| self.0.get(*name)).sum()
    }
}

#[derive(Clone, Default)]
pub struct Counts {
    /// By month and site.
    pub cells: BTreeMap<(String, String), Cell>,
    /// By month, the city's archived studies that a prefetch may have had checked.
    pub maybe_checked: BTreeMap<String, u64>,
}

impl Counts {
    /// Without the key requests.
    pub fn new(truth: &Truth) -> Counts {
        let mut counts = Counts::default();
        truth.studies().for_each(|study| counts.add_study(truth, study));
        for order in truth.orders() {
            let saving = order.saving().filter(|_| is_stated(truth, order.exam.site));
            let cell = counts.today(order.exam.site);
            cell.add("prompts", order.is_prompted);
            cell.add("decisions", order.outcome.is_decided());
            cell.add("avoided", saving.is_some());
            cell.add("saved", saving.unwrap_or(0));
        }
        for (site, is_reviewed) in &truth.emergencies {
            counts.today(site).add("emergencies", true);
            counts.today(site).add("emergencies_unreviewed", !is_reviewed);
        }
        counts
    }

    pub fn today(&mut self, site: impl ToString) -> &mut Cell {
        self.cells.entry((calendar::month(0), site.to_string())).or_default()
    }

    fn add_study(&mut self, truth: &Truth, study: &Study) {
        let (exam, month) = (study.exam, calendar::month(study.exam.age_days));
        let cell = self.cells.entry((month.clone(), exam.site.to_string())).or_default();
        cell.add(study.counts_as, month == calendar::month(0) && is_stated(truth, exam.site));
        cell.add("registered", true);
        cell.add("quality_checked", !exam.is_archived());
        cell.add("quality_failed", exam.quality() == "fail");
        let is_late = truth.late_finding == Some(exam);
        cell.add("critical_due", is_late || study.finding == Some(Finding::Acknowledged));
        cell.add("critical_late", is_late);
        if exam.is_archived() && !truth.charts[&exam.person].orders.is_empty() {
            *self.maybe_checked.entry(month).or_default() += 1;
        }
        self.today(Host::of(exam.site)).add("records_written", true);
        // The late report waits in the county's pool.
        if let Some(provider) = exam.site.provider() {
            let is_late = truth.late_report == Some(exam);
            let cell = self.today(provider);
            cell.add("reports_due", is_late || study.finding.is_some());
            cell.add("reports_late", is_late);
        }
    }
}

fn is_stated(truth: &Truth, site: Site) -> bool {
    site != Site::City || !truth.has_city_understated
}

/// Of the holders of these studies: the patient IDs, and as `None` the resident number.
fn identifiers<'a>(person: Person, studies: impl Iterator<Item = &'a Study>) -> BTreeSet<Option<Site>> {
    studies.flat_map(|it| [Some(it.exam.site), None]).filter(|it| it.is_some() || !person.is_namesake).collect()
}

/// A node needs a key for each identifier that it registers or looks up (docs/reference/access.md). The county looks up
/// everybody, and the city and the east the day's patients.
///
/// It may ask again for the unstored keys after a kill, for those in flight at an outage, and for a visitor's two, which
/// the HIS's messages and the doctor need at once.
pub fn key_requests(truth: &Truth, options: &Options, host: Host) -> RangeInclusive<u64> {
    if host == Host::Core {
        return truth.enumerated..=truth.enumerated;
    }
    let (mut needed, mut unstored) = (0, 0);
    for (person, chart) in &truth.charts {
        let all = identifiers(*person, chart.studies.iter()).len();
        let own = identifiers(*person, chart.studies.iter().filter(|it| Host::of(it.exam.site) == host)).len();
        let is_visitor = !chart.orders.is_empty() || chart.studies.iter().any(|it| it.exam.age_days == 0);
        needed += if is_visitor || host == Host::County { all } else { own };
        unstored += if is_visitor { all - own } else { 0 };
    }
    let kills = (0..options.rounds).filter(|round| outage_of(options, *round).0 == host).count();
    let kills = kills + if host == Host::County { options.deaths } else { 0 };
    let visits = truth.orders().filter(|it| Host::of(it.exam.site) == host).count();
    let in_flight = (KEYS_IN_FLIGHT * options.rounds).min(needed / 4);
    needed as u64..=(needed + kills * unstored + in_flight + 2 * visits) as u64
}
