//! Signs commands, and applies them to the ledger of a core node that has never run.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use tessera_base::home::Home;
use tessera_consensus::checkpoint::threshold;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_MEMBERSHIP, Outcome};
use tessera_consensus::keys::{PublicKey, SigningKey};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{
    BATCH_COMMANDS_MAX, Batch, CommandBody, Genesis, JoinCommand, Kind, NodeKeys, Role, SignedJoin, SiteDeclaration,
    Submission, VERSION, sealed_name,
};
use tessera_consensus::{Incarnation, Lane, NodeId, Sequence, SiteId, Stream, UnixMillis};
use tessera_federation::blind::SealingKey;
use tessera_member::{databases, founding, open_ledger};
use tessera_site::features::tallies::Tally;
use tessera_storage::engine::wait_durable;

use super::{Cell, Hospital};
use crate::demo::federation::copy_files;

pub struct Author {
    pub ticket: SignedJoin,
    pub node: NodeId,
    key: SigningKey,
}

impl Author {
    pub fn installed(home: &Home) -> anyhow::Result<Self> {
        let (ticket, _) = founding::installed(home)?;
        Ok(Self { node: ticket.node_id(), ticket, key: home.load_secrets()?.command })
    }

    /// A member without an address.
    pub fn generated(hospital: &Hospital) -> anyhow::Result<Self> {
        let [key, checkpoint, transport] = std::array::from_fn(|_| SigningKey::from_seed(rand::random()));
        let sealing = SealingKey::from_seed(&rand::random()).public();
        let join = JoinCommand {
            version: VERSION,
            name: hospital.site.clone(),
            role: Role::Member,
            sites: vec![SiteDeclaration { id: hospital.site.parse()?, legal_name: hospital.name.clone() }],
            keys: NodeKeys {
                command: key.public(),
                checkpoint: checkpoint.public(),
                transport: transport.public(),
                sealing,
            },
            peer_addresses: Vec::new(),
            core_address: None,
            nonce: rand::random(),
        };
        Ok(Self { node: join.node_id(), ticket: join.sign(&key, &checkpoint, &transport), key })
    }

    /// Its first site.
    pub fn site(&self) -> SiteId {
        self.ticket.join.sites[0].id.clone()
    }
}

pub struct Writer {
    pub regulator: PublicKey,
    directory: PathBuf,
    replica: Replica,
    /// What is not applied yet.
    batch: Batch,
    sequences: BTreeMap<Stream, u64>,
}

/// A node that has a ledger and no archive database takes the database for lost.
fn create_archive(home: &Home) -> anyhow::Result<()> {
    databases::open_archive(home, &home.load_secrets()?.site).map(drop)
}

impl Writer {
    pub fn open(home: &Home, genesis: Genesis) -> anyhow::Result<Self> {
        create_archive(home)?;
        let regulator = genesis.joins.iter().find(|it| it.join.role == Role::Observer);
        let regulator = regulator.context("the federation has no regulator")?.join.keys.sealing;
        let proposer = genesis.core().next().context("the federation has no core")?.node_id();
        let (time, directory) = (genesis.created, home.ledger(genesis.federation_id()));
        std::fs::create_dir_all(&directory)?;
        let replica = open_ledger(home, genesis)?;
        let batch =
            Batch { version: VERSION, previous: replica.genesis_hash(), time, proposer, submissions: Vec::new() };
        Ok(Self { regulator, directory, replica, batch, sequences: BTreeMap::new() })
    }

    /// A running node never uses incarnation 0, so its commands cannot collide with these.
    pub fn write(
        &mut self,
        author: &Author,
        lane: Lane,
        kind: Kind,
        public: Vec<u8>,
        sealed: Option<Vec<u8>>,
    ) -> anyhow::Result<()> {
        if self.batch.submissions.len() == BATCH_COMMANDS_MAX {
            self.apply()?;
        }
        let stream = Stream { node: author.node, incarnation: Incarnation(0), lane };
        let (next, name) = (self.sequences.entry(stream).or_default(), sealed.as_deref().map(sealed_name));
        let body = CommandBody { version: VERSION, kind, stream, sequence: Sequence(*next), public, sealed: name };
        *next += 1;
        self.batch.submissions.push(Submission { command: body.sign(self.replica.federation(), &author.key), sealed });
        Ok(())
    }

    pub fn agree(&mut self, core: &[Author], change: Change) -> anyhow::Result<()> {
        let public = Proposed::new(rand::random(), change).to_bytes();
        let mut quorum = core.iter().take(threshold(core.len()));
        quorum.try_for_each(|it| self.write(it, Lane::Urgent, KIND_MEMBERSHIP, public.clone(), None))
    }

    pub fn tally(&mut self, author: &Author, lag_ms: u64, cells: impl IntoIterator<Item = Cell>) -> anyhow::Result<()> {
        let mut tally = Tally::of(self.batch.time, cells);
        tally.certified_size = self.replica.size().0 + self.batch.submissions.len() as u64;
        tally.certified_at = UnixMillis(tally.made.0 - lag_ms);
        let drafts = tally.drafts(&author.node, &self.regulator, &mut rand::rng());
        drafts.into_iter().try_for_each(|it| self.write(author, it.lane, it.kind, it.public, it.sealed))
    }

    /// Dates the commands that follow.
    pub fn advance_to(&mut self, time: UnixMillis) -> anyhow::Result<()> {
        self.apply()?;
        self.batch.time = time;
        Ok(())
    }

    /// Closes the ledger, and gives it to the other core nodes.
    pub fn copy_to(mut self, homes: &[Home]) -> anyhow::Result<()> {
        self.apply()?;
        let federation = self.replica.federation();
        drop(self.replica);
        for home in homes {
            create_archive(home)?;
            copy_files(&self.directory, &home.ledger(federation))?;
        }
        Ok(())
    }

    fn apply(&mut self) -> anyhow::Result<()> {
        let applied = self.replica.apply_batch(&self.batch, Default::default())?;
        let rejected = applied.outcomes.iter().find(|(_, outcome)| *outcome != Outcome::Applied);
        ensure!(rejected.is_none(), "the ledger rejected a generated command: {rejected:?}");
        self.batch.submissions.clear();
        Ok(wait_durable(&**self.replica.engine(), applied.ticket)?)
    }
}
