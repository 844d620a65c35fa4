//! Sorts each site's pool once for all its readers.
//!
//! Only the order is shared. What a reader may take is decided at each request.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_consensus::SiteId;

use super::triage::Triage;
use crate::features::consultation::Case;
use crate::features::consultation::log::book::expert_key;
use crate::features::consultation::routing::pool::POOL;
use crate::features::messages::Parties;
use crate::lock;

/// All that a pool's cases and their order depend on.
#[derive(PartialEq, Eq)]
struct Inputs {
    /// It also advances when an owner sends other priorities.
    revision: u32,
    job_changes: u64,
    /// A suspicion ends when its study gets another patient.
    study_changes: u64,
    priority_lists: Vec<Parties>,
}

struct SortedPool {
    inputs: Inputs,
    cases: Arc<[Arc<Case>]>,
}

/// One for each of the node's sites.
#[derive(Default)]
pub(crate) struct SortedPools(Mutex<BTreeMap<SiteId, SortedPool>>);

impl Triage {
    /// Sorts by urgency, then audits before reports, then by deadline.
    pub(super) fn sort_for_taking(&self, cases: &mut [Arc<Case>]) {
        cases.sort_by_cached_key(|case| (self.priority(case), !case.awaits_audit(), case.state.due));
    }

    /// The cases in a site's pool, in that order.
    pub(crate) fn sorted_pool(&self, site: &SiteId) -> Arc<[Arc<Case>]> {
        // One change wakes all readers, so the others wait here for the first one's result.
        let mut pools = lock(&self.pools.0);
        // Read before the cases, so that a change during the sort outdates its result.
        let inputs = Inputs {
            revision: self.book.revision(),
            job_changes: self.catalogue.job_changes(),
            study_changes: self.catalogue.study_changes(),
            priority_lists: self.lists_in_force(),
        };
        if let Some(pool) = pools.get(site).filter(|pool| pool.inputs == inputs) {
            return pool.cases.clone();
        }
        let mut cases = self.book.held_by(&expert_key(site, POOL));
        self.sort_for_taking(&mut cases);
        let cases: Arc<[Arc<Case>]> = cases.into();
        pools.insert(site.clone(), SortedPool { inputs, cases: cases.clone() });
        cases
    }
}
