//! The drill in which a township with studies, consents, denials and an open case moves or retires.

use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::checkpoint::threshold;
use tessera_consensus::kernel::KIND_MEMBERSHIP;
use tessera_consensus::kernel::membership::{Change, Proposed};

use super::{Act, World, now_ms};
use crate::drill::{OPTS_OUT_EARLY, OPTS_OUT_LATE, SiteMove, VILLAGERS, WILLING, township};
use crate::fetching::Fetched;
use crate::network::Host;
use crate::plan::{Fault, Timed, Who, stream};
use crate::services::require;
use crate::truth::Door;

impl World {
    pub(super) async fn move_site(&mut self, moving: SiteMove) -> Option<()> {
        let (SiteMove { from, to, county, requester, .. }, rng) = (moving, &mut stream(self.plan.seed, "drill"));
        self.work_at_township(moving).await?;
        for holder in [from, to] {
            self.nodes[&requester].services().expect("it never loses power").spawn(|it| it.keep_asking(holder));
        }
        if moving.is_own_node(to) {
            self.admit(to, "township's node admitted");
            self.await_protocol_4(to).await?;
        } else if from != to {
            self.witness.iter().for_each(|it| it.add_township_to_config());
            self.reopen(to).await;
        }
        self.fence(moving, rng).await?;
        if from != to {
            self.hand_site_over(moving, rng).await?;
        }
        if moving.retires() {
            self.step(requester, "site retired", async |it| {
                require(it.site.base.ledger.is_retired(&township())?, "it is active")
            })
            .await?;
        }
        self.step(county, "moved case read", async |it| it.read_case().await).await?;
        self.step(to, "moved case completed", async |it| it.has_report()).await?;
        self.step(to, "each study kept once", async |it| it.has_township_studies()).await?;
        self.step(requester, "moved studies fetched", |it| it.fetch_from_township()).await?;
        for person in [OPTS_OUT_EARLY, OPTS_OUT_LATE] {
            self.await_denial("denial outlasts the move", Door { patient: person.patient(), holder: to, requester })
                .await?;
        }
        self.witness.iter().for_each(|it| it.end_move());
        Some(())
    }

    async fn work_at_township(&mut self, SiteMove { from, county, requester, .. }: SiteMove) -> Option<()> {
        self.await_protocol_4(from).await?;
        self.step(county, "roster in force", async |it| it.publish_roster().await).await?;
        for person in VILLAGERS {
            self.step(from, "villager examined", |it| it.examine_villager(person, 0)).await?;
            self.step(from, "villager agrees", |it| it.grant_at_township(person, requester)).await?;
            self.step(requester, "villager's images fetched", |it| async move {
                let answer = it.ask_directly(person.patient(), from).await;
                require(matches!(answer, Fetched::Images), format!("{answer:?}"))
            })
            .await?;
        }
        self.step(from, "villager opts out", |it| it.opt_out_at_township(OPTS_OUT_EARLY)).await?;
        if county != from {
            self.sign_contract(county, from).await?;
        }
        self.step(from, "case requested", async |it| it.request_case().await).await?;
        self.step(county, "case offered", async |it| it.township_case().map(drop)).await
    }

    async fn sign_contract(&mut self, county: Host, township: Host) -> Option<()> {
        self.step(county, "contract proposed", async |it| it.propose_to_township().await).await?;
        self.step(township, "contract agreed", async |it| it.agree_as_township().await).await
    }

    /// The move takes effect while the old node is cut off, and goes on working for the site.
    async fn fence(&mut self, moving: SiteMove, rng: &mut ChaCha8Rng) -> Option<()> {
        let (SiteMove { from, to, .. }, founding) = (moving, self.founding.clone());
        let (old, new) = (founding.identity(from), founding.identity(to));
        let custodian = moving.retires().then(|| new.site.clone());
        let change = Change::MoveSite { site: township(), from: old.node, to: new.node, custodian };
        let proposal = Proposed::new([u8::MAX; 16], change).to_bytes();
        let others = threshold(self.core.len()) - usize::from(self.plan.size.is_core(from));
        let mut approvers = [&[to, from], &self.core[..others]].concat();
        approvers.dedup();
        for host in approvers {
            self.step(host, "move approved", |it| {
                let queued = it.submit_once(KIND_MEMBERSHIP, proposal.clone());
                async move { Ok(it.site.base.store.durable(queued?).await?) }
            })
            .await?;
            self.drain(host).await?;
            if host == from {
                let side = if rng.random() { vec![from, moving.requester] } else { vec![from] };
                self.isolate(&side, rng.random_range(25_000..30_000));
            }
        }
        if !moving.retires() {
            self.step(from, "study arrives behind the fence", |it| it.examine_villager(WILLING, 1)).await?;
        }
        self.step(from, "opt-out behind the fence", |it| it.opt_out_at_township(OPTS_OUT_LATE)).await
    }

    async fn hand_site_over(&mut self, moving: SiteMove, rng: &mut ChaCha8Rng) -> Option<()> {
        let SiteMove { from, to, county, requester, .. } = moving;
        self.step(from, "fence known", async |it| {
            require(it.knows_fence()?, "it is not certified here")?;
            it.sync().await
        })
        .await?;
        for (holder, name) in [(from, "refused behind the fence"), (to, "refused before the import")] {
            self.step(requester, name, |it| async move {
                let answer = it.ask_directly(WILLING.patient(), holder).await;
                require(matches!(answer, Fetched::Refused(_)), format!("{answer:?}"))
            })
            .await?;
        }
        self.reopen(from).await;
        if county == from {
            self.sign_contract(county, to).await?;
        }
        if !moving.retires() {
            self.step(to, "study arrives during the move", |it| it.examine_villager(WILLING, 2)).await?;
        }
        self.drain(from).await?;
        self.disturb(from, rng);
        self.step(from, "site exported", async |it| it.export_township().await).await?;
        self.disturb(to, rng);
        self.step(to, "import staged", async |it| it.import_township().await).await?;
        self.reopen(to).await;
        self.disturb(to, rng);
        self.step(to, "site imported", async |it| require(it.import_township().await?, "it is only staged")).await?;
        self.disturb(from, rng);
        self.step(from, "site released", async |it| it.release_township().await).await?;
        self.reopen(from).await;
        Some(())
    }

    /// A fault that falls into the host's next step.
    fn disturb(&mut self, host: Host, rng: &mut ChaCha8Rng) {
        let who = Who::Host(host);
        let fault = match rng.random_range(0..4) {
            0 => Fault::Partition { side: vec![who] },
            1 => Fault::PowerCut { who },
            _ => Fault::PowerCutInWrite { who },
        };
        let timed = Timed { at_ms: now_ms(), lasts_ms: rng.random_range(500..4_000), fault };
        self.agenda.put_in(rng.random_range(0..6), Act::Begin(timed));
    }

    /// Restarts the process. A host without power starts later anyway.
    async fn reopen(&mut self, host: Host) {
        if self.nodes[&host].running().is_some() {
            self.journal.tell(&format!("drill: {host} restarts"));
            self.node(host).end_life();
            self.boot(host).await;
        }
    }
}
