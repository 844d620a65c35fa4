//! Writes the decisions of `bench recognition` into a stopped core node's ledger, as signed entries with statistics
//! sealed to the regulator. The steps before a decision (prompted, viewed) are left out.

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::ensure;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;
use tessera_base::config::{Config, SiteConfig};
use tessera_base::home::{Home, replace};
use tessera_base::time::now_ms;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_KNOWS, KIND_MEMBERSHIP, Outcome};
use tessera_consensus::keys::{PublicKey, SigningKey};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{BATCH_COMMANDS_MAX, Batch, CommandBody, Kind, Submission, VERSION, sealed_name};
use tessera_consensus::{FederationId, Incarnation, Lane, NodeId, Sequence, SiteId, Stream, UnixMillis};
use tessera_federation::RecognitionId;
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{StudyKey, seal_to};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{
    self, DecisionDetails, DecisionStatistics, PromptStep, StepPublic, StepStatistics, TwoPartBody,
};
use tessera_member::founding;
use tessera_storage::engine::wait_durable;

use crate::bench::query;

/// The deciding sites. The core node hosts them, as one does for township centres.
const SITES: u32 = 60;
const FIRST_YEAR: u32 = 2024;
const MONTHS: u32 = 36;
/// Modality, item and price in fen.
const ORDERS: [(&str, &str, u64); 5] = [
    ("CT", "CT-CHEST", 20_000),
    ("MR", "MR-HEAD", 45_000),
    ("DX", "DX-CHEST", 6_000),
    ("MG", "MG-BOTH", 20_000),
    ("US", "US-ABDOMEN", 12_000),
];
const REASONS: [&str; 8] = ["01", "02", "03", "04", "05", "06", "07", "08"];
const ACCEPTED_SHARE: f64 = 0.7;

fn site(number: u32) -> anyhow::Result<SiteId> {
    Ok(format!("clinic-{number}").parse()?)
}

/// Adds the deciding sites to a node that has no ticket yet.
pub fn add_sites(node: &Path) -> anyhow::Result<()> {
    let file = Home::new(node).config();
    let mut config = Config::read(&file)?;
    for number in 0..SITES {
        let (legal_name, issuer) = (format!("Clinic {number}"), format!("CLINIC{number}"));
        config.site.push(SiteConfig { id: site(number)?, legal_name, ae_title: issuer.clone(), issuer });
    }
    Ok(replace(&file, config.to_toml().as_bytes(), 0o644)?)
}

struct Signer {
    federation: FederationId,
    node: NodeId,
    key: SigningKey,
}

impl Signer {
    fn of(directory: &Path) -> anyhow::Result<Self> {
        let home = Home::new(directory);
        let (own, genesis) = founding::installed(&home)?;
        Ok(Self { federation: genesis.federation_id(), node: own.node_id(), key: home.load_secrets()?.command })
    }

    fn sign(&self, (lane, number): (Lane, u64), kind: Kind, public: Vec<u8>, sealed: Option<Vec<u8>>) -> Submission {
        let (stream, sequence) = (Stream { node: self.node, incarnation: Incarnation(0), lane }, Sequence(number));
        let name = sealed.as_deref().map(sealed_name);
        let body = CommandBody { version: VERSION, kind, stream, sequence, public, sealed: name };
        Submission { command: body.sign(self.federation, &self.key), sealed }
    }
}

/// Continues what [`query::fill`] wrote for the first node: one urgent command and `records` bulk ones.
pub fn append([core, member, regulator]: &[PathBuf; 3], records: u64, decisions: u64) -> anyhow::Result<()> {
    let (own, genesis) = founding::installed(&Home::new(regulator))?;
    let replica = query::open(&Home::new(core).ledger(genesis.federation_id()), &genesis)?;
    let (core, member) = (Signer::of(core)?, Signer::of(member)?);
    let (knows, protocol) = (Knows::new(v2::PROTOCOL), Proposed::new([1; 16], Change::Protocol(v2::PROTOCOL)));
    for activation in [
        member.sign((Lane::Urgent, 0), KIND_KNOWS, knows.to_bytes(), None),
        core.sign((Lane::Urgent, 1), KIND_KNOWS, knows.to_bytes(), None),
        core.sign((Lane::Urgent, 2), KIND_MEMBERSHIP, protocol.to_bytes(), None),
    ] {
        apply(&replica, core.node, vec![activation])?;
    }
    let (begun, mut random) = (Instant::now(), ChaCha20Rng::seed_from_u64(1));
    for first in (0..decisions).step_by(BATCH_COMMANDS_MAX) {
        let submissions = (first..decisions).take(BATCH_COMMANDS_MAX).map(|number| {
            let (public, sealed) = decision(&own.join.keys.sealing, &mut random)?;
            Ok(core.sign((Lane::Bulk, records + number), v2::RECOGNITION_STEP, public, Some(sealed)))
        });
        apply(&replica, core.node, submissions.collect::<anyhow::Result<_>>()?)?;
    }
    println!(
        "decisions   {decisions} more entries, spread evenly over {SITES} sites, {MONTHS} months and {} modalities \
         ({:.0} s);\n            their prompts and views are not written",
        ORDERS.len(),
        begun.elapsed().as_secs_f64()
    );
    Ok(())
}

fn apply(replica: &Replica, proposer: NodeId, submissions: Vec<Submission>) -> anyhow::Result<()> {
    let (previous, time) = (replica.genesis_hash(), UnixMillis(now_ms()));
    let batch = Batch { version: VERSION, previous, time, proposer, submissions };
    let applied = replica.apply_batch(&batch, Default::default())?;
    let refused = applied.outcomes.iter().find(|(_, outcome)| !matches!(outcome, Outcome::Applied));
    ensure!(refused.is_none(), "the state machine rejected a command: {refused:?}");
    Ok(wait_durable(&**replica.engine(), applied.ticket)?)
}

/// The public part and the sealed body of a random decision.
fn decision(regulator: &PublicKey, random: &mut ChaCha20Rng) -> anyhow::Result<(Vec<u8>, Vec<u8>)> {
    let (version, kind, study) = (v2::VERSION, v2::RECOGNITION_STEP, StudyKey::new(&random.random()));
    let (prompt, site) = (RecognitionId::from_bytes(random.random()), site(random.random_range(0..SITES))?);
    let public = StepPublic { version, prompt, site, step: PromptStep::Decided(study.subject()) }.to_bytes();
    let (modality, item, price_fen) = ORDERS[random.random_range(0..ORDERS.len())];
    let reason = (!random.random_bool(ACCEPTED_SHARE)).then(|| REASONS[random.random_range(0..REASONS.len())].into());
    let decision = Some(match reason.clone() {
        None => DecisionStatistics::Accepted { price_fen },
        Some(reason) => DecisionStatistics::Repeated { reason, is_exempt: false },
    });
    let months = random.random_range(0..MONTHS);
    let month = (FIRST_YEAR + months / 12) * 100 + months % 12 + 1;
    let statistics = StepStatistics { version, month, modality: modality.into(), decision }.to_bytes();
    let details = DecisionDetails { version, at: UnixMillis(now_ms()), item: item.into(), reason };
    let for_readers = Some(study.seal(kind, &public, &details, random));
    let sealed = seal_to(regulator, Envelope::Statistics, &StudyKey::binding(kind, &public), &statistics, random)?;
    Ok((public, TwoPartBody { version, for_readers, for_regulators: vec![sealed] }.to_bytes()))
}
