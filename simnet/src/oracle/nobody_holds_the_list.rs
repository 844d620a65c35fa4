//! P7, nobody holds the list: what is replicated names no patient and no study, and what was erased is gone.
//!
//! Nobody tests identities in bulk: what a core node evaluates of the blind index stays within the budget.
//!
//! The ledgers are looked at in the end. Not here: whether blind indexes can be guessed, which is the federation crate's.

use tessera_consensus::kernel::erasure;
use tessera_consensus::replica::ReplicaError;
use tessera_federation::blind::budget::DAY_MS;
use tessera_federation::wire::v1::OprfBudget;

use super::{Entry, NodeEnd, Oracle};
use crate::clock::true_time;
use crate::founding::{EPOCH, PATIENT_PREFIX};
use crate::images::STUDY_PREFIX;
use crate::journal::Promise;
use crate::matter::{About, is_erased};
use crate::network::Host;
use crate::runtime::lock;

impl Oracle {
    /// `host` evaluates so many elements of the blind index for `of`: no more a day than the federation's budget.
    pub fn evaluated(&self, host: Host, of: Host, elements: u64, limits: &OprfBudget) {
        let OprfBudget { elements_per_day, earned_elements_max, .. } = limits;
        self.evaluated_within(host, of, elements, u64::from(elements_per_day + earned_elements_max));
    }

    /// The same with a daily limit that changes with the size of the core. Runs have one yearly key.
    pub fn evaluated_within(&self, host: Host, of: Host, elements: u64, daily: u64) {
        // A clock may be a little ahead at midnight.
        let days = true_time().plus_ms(60_000).0 / DAY_MS - EPOCH.0 / DAY_MS + 1;
        let mut seen = lock(&self.seen);
        // A false day has its own budget.
        let days = days + u64::from(seen.false_time.is_some());
        let (all, daily_max) = seen.evaluated.entry((host, of)).or_default();
        (*all, *daily_max) = (*all + elements, daily.max(*daily_max));
        let most = days * *daily_max;
        if *all > most {
            let what = format!("{host} has evaluated {all} elements for {of}, which may ask for {most}");
            self.journal.breach(Promise::NobodyHoldsTheList, what);
        }
    }

    /// Nothing that everybody holds has a patient's number or a study's UID in clear, nor what was erased.
    pub(super) fn entry_names_nobody(&self, Entry { host, index, row, command, is_gone }: &Entry) {
        let breach = |what| self.journal.breach(Promise::NobodyHoldsTheList, what);
        let has = |bytes: &[u8], text: &str| bytes.windows(text.len()).any(|part| part == text.as_bytes());
        let parts = [Some(&row.leaf), row.sealed.as_ref()];
        if parts.into_iter().flatten().any(|bytes| has(bytes, PATIENT_PREFIX) || has(bytes, STUDY_PREFIX)) {
            breach(format!("entry {} names a patient or a study in clear", index.0));
        }
        if *is_gone && command.body.sealed.is_some() && row.sealed.is_some() {
            breach(format!("{host} still has the sealed body of entry {}", index.0));
        }
    }

    /// What a hospital had erased is gone in all revisions and amendments, by its own books.
    pub(super) fn erased_wholly(&self, end: &NodeEnd) -> Result<(), ReplicaError> {
        for (number, matter) in &end.matters {
            let (About::Study(study) | About::Amendment { study, .. }) = &matter.about else { continue };
            let Some(index) = matter.index().filter(|_| is_erased(&end.matters, study)) else { continue };
            if !erasure::is_gone(end.replica.view(), index)? {
                let what = format!("{} had an examination erased, and matter {number} of it is still there", end.host);
                self.journal.breach(Promise::NobodyHoldsTheList, what);
            }
        }
        Ok(())
    }
}
