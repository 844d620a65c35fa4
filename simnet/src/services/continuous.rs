//! Turns some backups into continuous copies. A report or finding that was acknowledged as copied outlasts the disk.

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use tessera_federation::ConsultationId;
use tessera_site::Result;
use tessera_site::store::{CopyLink, MemoryCopy, ReplayedLog};
use tessera_storage::memory::{MemoryEngine, MemoryImage};

use super::consultation_checks::text_of;
use super::restores::Fact;
use super::{Services, Witness};
use crate::journal::Promise;
use crate::network::Host;
use crate::runtime::NodeRuntime;

/// Longer than a request waits, so that some are warned.
const LAG: Duration = Duration::from_secs(4);
/// A slower plan would spend its time on the copy's retries.
const SLOWNESS_MAX: u32 = 10;
/// Seed, host and the number of restores take them in turn. `None` leaves the backup as it is.
const LINKS: [Option<CopyLink>; 5] =
    [Some(CopyLink::Lagging), None, Some(CopyLink::Prompt), None, Some(CopyLink::Unreachable)];

#[derive(Default)]
pub(super) struct Copying {
    pub running: Option<(Arc<MemoryCopy>, CopyLink)>,
    promised: Vec<Fact>,
    /// The log of the last restore, and what it must have.
    pub replayed: Option<(ReplayedLog, Vec<Fact>)>,
}

impl Witness {
    /// Ends a lost machine's continuous copy, if it has one, and returns what that restores.
    pub fn replay_copy(&self, host: Host) -> Option<MemoryImage> {
        let Copying { running, promised, .. } = std::mem::take(self.casebook().restores.copy(host));
        let (disk, log) = running?.0.restore();
        self.casebook().restores.copy(host).replayed = Some((log, promised));
        Some(disk.image())
    }
}

impl Services {
    fn running_copy(&self) -> Option<(Arc<MemoryCopy>, CopyLink)> {
        self.witness.casebook().restores.copy(self.host).running.clone()
    }

    pub fn begin_copy(self: &Arc<Self>, disk: MemoryEngine) {
        let (plan, restores) = (&self.world.plan, self.witness.casebook().restores.count(self.host));
        let turn = plan.seed.wrapping_add(u64::from(self.host.0) + u64::from(restores)) % LINKS.len() as u64;
        if let Some(link) =
            LINKS[turn as usize].filter(|_| plan.slowness() <= SLOWNESS_MAX && self.running_copy().is_none())
        {
            let copy = MemoryCopy::new(disk.clone(), self.runtime.clone());
            copy.set_link(link);
            self.witness.casebook().restores.copy(self.host).running = Some((copy, link));
            self.continue_copy(disk);
        }
    }

    pub fn continue_copy(self: &Arc<Self>, disk: MemoryEngine) {
        let Some((copy, link)) = self.running_copy() else { return };
        copy.follow(disk, self.runtime.clone());
        self.site.base.store.attach_copy(copy.clone());
        if link == CopyLink::Lagging {
            self.spawn(|_| async move {
                loop {
                    NodeRuntime::sleep(LAG).await;
                    copy.ship();
                }
            });
        }
    }

    /// Answers a request that writes a text in a case, as a gateway does.
    pub(super) async fn write_in_case<T>(
        &self,
        case: ConsultationId,
        text: &str,
        request: impl Future<Output = Result<T>>,
    ) -> Result<()> {
        let has_copy = self.running_copy().is_some();
        let (result, is_copied) = self.site.base.store.acknowledge(request).await;
        result?;
        if has_copy && is_copied {
            self.witness.casebook().restores.copy(self.host).promised.push((*case.as_bytes(), text.into()));
        }
        self.hold(case.as_bytes(), text);
        self.witness.casebook().cases.written.entry(case).or_default().push((self.host, text.into()));
        Ok(())
    }

    /// Call it before another hospital can return anything.
    pub(super) fn check_copied(&self, promised: Vec<Fact>) -> Result<()> {
        self.note("restore from a continuous copy");
        for (id, text) in promised {
            let case = self.consultations().book.get(&ConsultationId::from_bytes(id))?;
            match case.is_some_and(|case| case.entries().any(|it| text_of(it) == Some(&text))) {
                true => self.note("copied report outlasts the disk"),
                false => self.breach(Promise::NoCaseLost, format!("the continuous copy lacks the {text}")),
            }
        }
        Ok(())
    }
}
