//! P6, cut off, not shut down: whoever runs on sound disks goes on, whomever it reaches. It takes what comes in, and
//! shows its own patients what it has. Looked at again and again while faults last. Not here: that all of it arrives
//! afterwards ([`super::liveness`]).

use tessera_consensus::kernel::erasure;
use tessera_consensus::replica::Replica;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history;

use super::Oracle;
use crate::clock::true_time;
use crate::journal::Promise;
use crate::matter::{About, Catalogue, Matter, StudyMatter, begun, is_erased};
use crate::network::Host;
use crate::plan::Plan;
use crate::runtime::lock;

/// Longer than the slowest disk of a plan takes.
const TAKING_MS_MAX: u64 = 5_000;

impl Oracle {
    /// `host` takes what comes in. `since`: from when on it could.
    pub fn goes_on(&self, host: Host, since: UnixMillis, matters: &Catalogue, plan: &Plan) {
        self.keeps_ingesting(host, since, begun(matters), plan);
    }

    /// The same for a node that has done `steps` of its workload.
    pub(crate) fn keeps_ingesting(&self, host: Host, since: UnixMillis, steps: u32, plan: &Plan) {
        let idle_ms = lock(&self.seen).taken.get(&host).map_or(since, |taken| since.max(*taken));
        let idle_ms = true_time().since(idle_ms);
        if steps < plan.commands && idle_ms > plan.idle_ms_max() + TAKING_MS_MAX {
            let what = format!("{host} has taken nothing for {idle_ms} ms");
            self.journal.breach(Promise::CutOffNotShutDown, what);
        }
    }

    /// A lookup at `host` shows every study that its ledger has from it of one patient: whom its newest study is of.
    pub fn reads(&self, host: Host, site: &SiteId, patients: &[IdentifierKey], replica: &Replica, matters: &Catalogue) {
        let here = |matter: &Matter| match (&matter.about, matter.index()) {
            (About::Study(study), Some(index)) if replica.size().contains(index) => Some((*study, index)),
            _ => None,
        };
        let studies = || matters.values().filter_map(here).filter(|(study, _)| !is_erased(matters, study));
        let Some(newest) = studies().next_back().map(|(study, _)| study.patient) else { return };
        // A catalogue from an old copy does not know what the life that was lost had erased.
        let is_gone = |(study, index): &(StudyMatter, _)| {
            lock(&self.seen).erased.contains(&study.record) && erasure::is_gone(replica.view(), *index) == Ok(true)
        };
        let done = studies().filter(|one| one.0.patient == newest && !is_gone(one)).count();
        let shown = history::look_up(replica, &patients[usize::from(newest)..][..1])
            .map(|history| history.studies.iter().filter(|study| study.details.site == *site).count());
        self.journal.event("read while others are cut off", &[&host.bytes()]);
        if !matches!(shown, Ok(shown) if shown >= done) {
            let what = format!("{host} shows {shown:?} of its {done} studies of patient {newest}");
            self.journal.breach(Promise::CutOffNotShutDown, what);
        }
    }
}
