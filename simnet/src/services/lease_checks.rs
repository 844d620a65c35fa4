//! Checks that a lease alone closes a working copy.
//!
//! It applies to a script with a [`LateLink`]: the requester cannot find that opt-out in the ledger, and every recall is
//! dropped. A radiologist opens each copy again and again.

use std::time::Duration;

use openraft::AsyncRuntime;
use tessera_site::Result;
use tessera_site::catalogue::copies;
use tessera_site::features::validity::Viewer;
use tessera_site::internal::{LEASE_MS, LookKind, Opened, Opening, leases};

use super::Services;
use crate::clock::now_us;
use crate::images::Examination;
use crate::journal::Promise;
use crate::plan::{Fault, Timed, Who};
use crate::runtime::NodeRuntime;
use crate::script::{LateLink, Person};

const LOOK: Duration = Duration::from_secs(5);
/// A node's clock may run slow, and so lengthen its leases.
const DRIFT_MS: u64 = 1_000;
/// How long a requester may take to notice that an outage has ended.
const RECOVERY_MS: u64 = 60_000;

impl Services {
    pub(super) async fn watch_leases(&self) {
        let Some(LateLink { holder, .. }) = self.script().late_links().next() else { return };
        while self.host != holder && now_us() < self.script().ends_ms() * 1000 {
            NodeRuntime::sleep(LOOK).await;
            for number in self.script().studies(holder) {
                let looked = self.look_under_lease(Examination { host: holder, number }).await;
                looked.unwrap_or_else(|error| self.judge(&error));
            }
        }
    }

    async fn look_under_lease(&self, study: Examination) -> Result<()> {
        let user = self.radiologist();
        let person = Person::in_study(study.number).expect("a scripted study");
        let opted_out_ms = self.witness.progress().opted_out_ms.get(&person).copied();
        for copy in copies::of_study(self.site.base.catalogue.view(), study.study_uid().as_str())? {
            if copy.authorisations.is_empty() {
                continue;
            }
            let now_ms = now_us() / 1000;
            let opening = Opening { viewer: Viewer::User(&user), copy: &copy, purpose: None, kind: LookKind::View };
            let opened = leases(&self.site).open(&opening).await?;
            let has_opted_out = self.script().late_links().any(|link| link.person == person && link.at_ms <= now_ms);
            let refused_for_ms = opted_out_ms.map(|at_ms| now_ms.saturating_sub(at_ms));
            match (opened, refused_for_ms) {
                (Opened::No, _) if has_opted_out => self.note("refused copy closed without a recall"),
                (Opened::No, _) => {
                    self.breach(Promise::CutOffNotShutDown, format!("closes {study:?} without a refusal"))
                }
                (Opened::Yes, None) if now_ms > LEASE_MS + RECOVERY_MS => self.note("allowed copy outlasts a lease"),
                (Opened::Yes, None) => {}
                (Opened::Yes, Some(ms)) if ms <= LEASE_MS + DRIFT_MS => self.note("refused copy open within its lease"),
                (Opened::Yes, Some(_)) if self.was_cut_from_holder(now_ms) => {
                    self.note("refused copy open in an outage")
                }
                (Opened::Yes, Some(ms)) => {
                    self.breach(
                        Promise::RevocationBites,
                        format!("opens {study:?} {ms} ms after its patient's opt-out"),
                    );
                }
            }
        }
        Ok(())
    }

    fn was_cut_from_holder(&self, now_ms: u64) -> bool {
        self.world.plan.faults.iter().any(|Timed { at_ms, lasts_ms, fault }| {
            matches!(fault, Fault::Bridge { between } if between.contains(&Who::Host(self.host)))
                && (*at_ms..at_ms + lasts_ms + RECOVERY_MS).contains(&now_ms)
        })
    }
}
