//! Chooses a case's ID so that regulators recognise a request that is repeated after a restore.
//!
//! The bytes that `machine::request_steps` compares are a keyed hash of the site, the study, the service and the number
//! of such requests before. Bytes 2 and 3 give a repeat its own case number, and the rest is random.

use tessera_consensus::LedgerIndex;
use tessera_consensus::wire::encode;
use tessera_federation::{ConsultationId, machine};

use super::Requests;
use crate::features::consultation::wire::Request;
use crate::{DAY_MS, Result};

/// A request this long after a lost one is a new one.
const REPEAT_MS_MAX: u64 = 30 * DAY_MS;

impl Requests {
    /// Hold the book's lock.
    pub(super) fn new_case_id(&self, request: &Request) -> Result<ConsultationId> {
        let (site, study) = (&request.requester.site, request.study.uid.as_str());
        let (known, mut id, mut ordinal) = (self.book.with_study(study)?, self.runtime.random::<16>(), 0_u32);
        loop {
            ordinal += 1;
            let hash = self.store.vault().name_hash(&encode(&("case", site, study, request.service, ordinal)));
            id[..10].copy_from_slice(&blake3::hash(&hash.to_be_bytes()).as_bytes()[..10]);
            if known.iter().any(|it| it.id().as_bytes()[4..10] == id[4..10]) {
                continue;
            }
            let steps = machine::request_steps(self.ledger.state(), &ConsultationId::from_bytes(id), site)?;
            // The minute changes the number even if nothing records the lost case: a month has under 2^16 minutes.
            let minute = self.clock.now().0 / 60_000 + self.audit.gaps()?.len() as u64;
            let [.., high, low] = (minute + u64::from(u16::from_be_bytes([id[2], id[3]]))).to_be_bytes();
            let first = u16::from_be_bytes([high, low]);
            let is_free = |bytes: &[u8; 2]| steps.iter().all(|it| it.0.as_bytes()[2..4] != *bytes);
            if let Some(bytes) = (0..=u16::MAX).map(|it| first.wrapping_add(it).to_be_bytes()).find(is_free)
                && steps.iter().all(|it| self.may_be_lost(it.1) && matches!(self.book.get(&it.0), Ok(None)))
            {
                id[2..4].copy_from_slice(&bytes);
                return Ok(ConsultationId::from_bytes(id));
            }
        }
    }

    /// Otherwise the case of this step was deleted.
    fn may_be_lost(&self, step: LedgerIndex) -> bool {
        let (Some(restore), Ok(leaf)) = (self.store.restored(), self.ledger.leaf(step)) else { return false };
        [restore.at, leaf.time].into_iter().all(|at| self.clock.now().since(at) <= REPEAT_MS_MAX)
    }
}
