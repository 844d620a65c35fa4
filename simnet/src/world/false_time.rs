//! The drill in which the whole core reboots with a false time, and its operators correct or rewind it.

use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::clock::CLOCK_SKEW_MS_MAX;
use tessera_policy::ConsentId;

use super::World;
use crate::clock::true_time;
use crate::drill::{Course, FalseTime};
use crate::fetching::{Fetched, Order};
use crate::hospital::{Done, Errand};
use crate::journal::Promise;
use crate::network::Host;
use crate::people::{Attempt, Journey, Purpose};
use crate::plan::stream;
use crate::services::require;
use crate::truth::Door;

/// The holder's first patient.
const fn door(holder: u16, requester: u16) -> Door {
    Door { patient: holder, holder: Host(holder), requester: Host(requester) }
}

const KEPT: Door = door(6, 7);
const REVOKED: Door = door(2, 1);
/// It is taken back at a third hospital, which writes a denial.
const DENIED: Door = door(5, 2);
const FALSELY_DATED: Door = door(3, 1);

impl World {
    pub(super) async fn false_time(&mut self, FalseTime { ahead_ms, course }: FalseTime) -> Option<()> {
        let rng = &mut stream(self.plan.seed, "drill");
        self.await_protocol_4(Host(1)).await?;
        self.treat(KEPT).await?;
        let (revoked, denied) = (self.treat(REVOKED).await?, self.treat(DENIED).await?);
        self.disturb_members(rng);
        for host in self.all_of_core() {
            self.cut_power(host, rng.random_range(500..3_000), "reboot with a false time");
            self.nodes[&host].clock.jump(ahead_ms as i64);
        }
        if course != Course::Unnoticed {
            self.pass(rng.random_range(8_000..20_000)).await?;
            for host in self.all_of_core() {
                self.step(host, "false time held", async |it| require(it.site.base.clock.hold().is_some(), "no hold"))
                    .await?;
            }
        }
        match course {
            Course::Corrected => self.correct_clocks(ahead_ms),
            _ => self.certify_false_time(ahead_ms, course).await?,
        }
        self.take_back(REVOKED, revoked, REVOKED.requester).await?;
        self.take_back(DENIED, denied, Host(3)).await?;
        self.await_denial("revocation bites", REVOKED).await?;
        if course != Course::Corrected {
            self.treat(FALSELY_DATED).await?;
            self.disturb_members(rng);
            self.pass(rng.random_range(0..5_000)).await?;
            self.rewind(ahead_ms).await?;
        }
        for host in self.plan.size.hosts() {
            self.await_time(host, "right time trusted", 0).await?;
        }
        for door in [REVOKED, DENIED] {
            self.await_denial("revocation outlasts the false time", door).await?;
        }
        self.see("earlier grant still opens", KEPT).await?;
        self.treat(FALSELY_DATED).await.map(drop)
    }

    /// Each member is cut off, loses power or is left alone. One of them is asked for images meanwhile.
    fn disturb_members(&mut self, rng: &mut ChaCha8Rng) {
        let (size, turn) = (self.plan.size, rng.random_range(0..3));
        for host in size.hosts().filter(|host| !size.is_core(*host)) {
            let lasts_ms = rng.random_range(5_000..45_000);
            match (host.0 + turn) % 3 {
                0 => self.isolate(&[host], lasts_ms),
                1 => self.cut_power(host, lasts_ms, "fault: power cut"),
                _ => {}
            }
            let (at_ms, what) = (super::now_ms() + lasts_ms, Purpose::Forbidden(Attempt::Plainly));
            self.people.send_off(Journey { at_ms, door: DENIED, what });
        }
    }

    fn correct_clocks(&self, ahead_ms: u64) {
        self.journal.tell("drill: the core's clocks are corrected");
        self.all_of_core().iter().for_each(|host| self.nodes[host].clock.jump(-(ahead_ms as i64)));
    }

    async fn certify_false_time(&mut self, ahead_ms: u64, course: Course) -> Option<()> {
        self.oracle.allow_false_time(ahead_ms);
        for host in self.all_of_core().into_iter().filter(|_| course == Course::Confirmed) {
            self.step(host, "false time confirmed", async |it| {
                Ok(it.site.confirm_time(&it.caller(), it.site.base.clock.wall()).await??)
            })
            .await?;
        }
        for host in self.all_of_core() {
            self.await_time(host, "false time certified", ahead_ms).await?;
        }
        Some(())
    }

    async fn rewind(&mut self, ahead_ms: u64) -> Option<()> {
        self.correct_clocks(ahead_ms);
        if let Err(error) = self.decide(None, true).await {
            self.journal.breach(Promise::Liveness, format!("the core does not rewind: {error}"));
        }
        for host in self.all_of_core() {
            self.await_time(host, "time rewound", 0).await?;
            self.step(host, "losses listed", async |it| require(it.site.false_time().losses()?.is_some(), "no list"))
                .await?;
        }
        self.await_denial("falsely dated grant ended", FALSELY_DATED).await
    }

    /// Waits until the host trusts its clock, and has a new certificate that is so far ahead.
    async fn await_time(&mut self, host: Host, name: &'static str, ahead_ms: u64) -> Option<()> {
        self.step(host, name, |it| async move {
            let certified = it.site.base.ledger.certified_at().unwrap_or_default();
            let off_ms = certified.0.abs_diff(true_time().0 + ahead_ms);
            require(off_ms <= CLOCK_SKEW_MS_MAX, "its newest certificate has another time")?;
            require(it.site.base.clock.freshness_ms().is_some(), "it does not trust its clock")
        })
        .await
    }

    async fn errand(&mut self, host: Host, name: &'static str, errand: Errand) -> Option<Done> {
        self.step(host, name, |it| {
            let errand = errand.clone();
            async move { Ok(it.carry_out(&errand).await?.ok_or("it is pending")?) }
        })
        .await
    }

    /// The patient agrees, and the requester fetches.
    async fn treat(&mut self, door: Door) -> Option<ConsentId> {
        let Door { patient, holder, requester: to } = door;
        let Done::Slip(slip) = self.errand(holder, "code issued", Errand::HandOut { patient, to, lasts_ms: 0 }).await?
        else {
            unreachable!("a code comes on a slip")
        };
        let grant = Errand::Grant { patient, to, until: slip.until, slip: Some(slip) };
        let Done::Recorded(consent) = self.errand(to, "grant recorded", grant).await? else {
            unreachable!("a grant has an ID")
        };
        self.see("new grant opens", door).await.map(|()| consent)
    }

    async fn see(&mut self, name: &'static str, Door { patient, holder, requester }: Door) -> Option<()> {
        self.step(requester, name, |it| async move {
            let fetched = it.fetch_newest(Order { patient, holder, lie: None }).await?;
            require(matches!(fetched, Fetched::Images), format!("no study of {holder} is listed"))
        })
        .await
    }

    async fn take_back(&mut self, door: Door, consent: ConsentId, at: Host) -> Option<()> {
        let errand = Errand::TakeBack { patient: door.patient, consent, to: door.requester };
        self.errand(at, "grant taken back", errand).await.map(drop)
    }
}
