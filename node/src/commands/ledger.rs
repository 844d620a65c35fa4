//! `tessera export` and `tessera verify`: the ledger as files, for those who check it and need not believe a node.
//!
//! ```text
//! DIR/checkpoint          the newest certified checkpoint, with the core's signatures and, where they were asked, those of
//!                         witnesses (C2SP tlog-checkpoint, tlog-cosignature)
//! DIR/tile/entries/...    the entries, without their sealed bodies; DIR/tile/0/... the Merkle tree (C2SP tlog-tiles)
//! DIR/genesis             the federation's genesis, which says who the core is
//! ```
//! The checkpoint is written last: a directory always verifies, also when its export was cut off. Exporting into it again
//! adds what is new. `verify` believes nothing but the federation's number, which a person compares: it applies all entries
//! as a node does, and what comes out must be what the core signed. So the entries also say whose the witnesses' keys are.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use data_encoding::BASE64;
use tessera_api::ledger::WitnessesDone;
use tessera_api::{self as api, client};
use tessera_base::home;
use tessera_base::internal::spawn_blocking;
use tessera_base::say::say;
use tessera_base::time::rfc3339;
use tessera_consensus::LedgerSize;
use tessera_consensus::checkpoint::{Core, SignedCheckpoint};
use tessera_consensus::kernel::{self, NodeRecord, epochs};
use tessera_consensus::replica::tiles::{TILE_BYTES_MAX, entries, tiles};
use tessera_consensus::replica::{self, Replica, ReplicaError};
use tessera_consensus::wire::v1::{GENESIS_BYTES_MAX, Genesis};
use tessera_consensus::witness::{Witness, witnesses};
use tessera_federation::machine::Machine;
use tessera_storage::engine::View;
use tessera_storage::rocks::{EngineOptions, RocksEngine};

use super::{ignore, socket};
use crate::cli;

const CHECKPOINT: &str = "checkpoint";
const GENESIS: &str = "genesis";
/// Far more than a checkpoint with the signatures of a large core has.
const CHECKPOINT_BYTES_MAX: usize = 256 * 1024;

fn read(path: &Path, bytes_max: usize) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).with_context(|| path.display().to_string())?;
    file.take(bytes_max as u64 + 1).read_to_end(&mut bytes).with_context(|| path.display().to_string())?;
    ensure!(bytes.len() <= bytes_max, "{} exceeds the maximum size of {bytes_max} bytes", path.display());
    Ok(bytes)
}

fn read_checkpoint(dir: &Path) -> anyhow::Result<SignedCheckpoint> {
    let path = dir.join(CHECKPOINT);
    let note = String::from_utf8(read(&path, CHECKPOINT_BYTES_MAX)?);
    let note = note.with_context(|| format!("{} is not UTF-8 text", path.display()))?;
    SignedCheckpoint::parse(&note).with_context(|| path.display().to_string())
}

pub async fn export(options: cli::Export) -> anyhow::Result<()> {
    let cli::Export { dir, to, witnesses } = options;
    let socket = socket(&dir);
    let note: String = client::call(&socket, api::ledger::checkpoint(), ignore).await?;
    let newest = SignedCheckpoint::parse(&note).context("cannot parse the node's checkpoint")?;
    let newest = newest.checkpoint();
    let from = match to.join(CHECKPOINT).try_exists()? {
        true => {
            let earlier = read_checkpoint(&to)?;
            let earlier = earlier.checkpoint();
            let is_same = earlier.federation == newest.federation;
            ensure!(is_same, "{} contains the ledger of another federation; choose another directory", to.display());
            let (had, has) = (earlier.size.0, newest.size.0);
            let is_newer = earlier.epoch <= newest.epoch;
            ensure!(is_newer, "{} contains a newer ledger than this node's; let the node catch up first", to.display());
            // A recovery of the core may have made some of them void.
            let goes_on = earlier.epoch == newest.epoch;
            ensure!(!goes_on || had <= has, "{} already has {had} entries, but this node has only {has}", to.display());
            if goes_on { earlier.size } else { LedgerSize(0) }
        }
        false => LedgerSize(0),
    };
    for tile in tiles(from, newest.size) {
        let bytes: String = client::call(&socket, api::ledger::tile(tile), ignore).await?;
        home::replace(&to.join(tile.path()), &BASE64.decode(bytes.as_bytes())?, 0o644)?;
    }
    home::replace(&to.join(GENESIS), &read(&home::Home::new(&dir.dir).genesis(), GENESIS_BYTES_MAX)?, 0o644)?;
    // Who was a little behind has had time to catch up.
    let witnessed = match witnesses {
        true => Some(client::call(&socket, api::ledger::gather_witnesses(note.clone()), ignore).await?),
        false => None,
    };
    let note = witnessed.as_ref().map_or(&note, |witnessed| &witnessed.note);
    home::replace(&to.join(CHECKPOINT), note.as_bytes(), 0o644)?;
    say!("{} entries in {}, {} of them new", newest.size.0, to.display(), newest.size.0 - from.0);
    if let Some(WitnessesDone { witnesses, asked, without, .. }) = &witnessed {
        say!("{witnesses} of {asked} members outside the core signed as witnesses");
        without.iter().for_each(|member| say!("    {} did not sign: {}", member.name, member.why));
    }
    say!("Verify the export with: tessera verify {}", to.display());
    Ok(())
}

pub async fn verify(options: cli::Verify) -> anyhow::Result<()> {
    spawn_blocking(move || verify_files(&options.exported, options.witnesses_min)).await?
}

fn verify_files(dir: &Path, witnesses_min: usize) -> anyhow::Result<()> {
    let signed = read_checkpoint(dir)?;
    let genesis = Genesis::from_bytes(&read(&dir.join(GENESIS), GENESIS_BYTES_MAX)?).context("invalid genesis file")?;
    let name = genesis.name.clone();
    let scratch = tempfile::tempdir()?;
    let engine = RocksEngine::open(scratch.path(), &replica::TABLES, EngineOptions::default())?;
    let ledger = Replica::open(Arc::new(engine), genesis, Arc::new(Machine))?;
    let size = signed.checkpoint().size;
    for tile in tiles(LedgerSize(0), size) {
        let path = dir.join(tile.path());
        let bytes = read(&path, TILE_BYTES_MAX)?;
        let differs = || format!("{} is damaged or was modified", path.display());
        match tile.level {
            Some(_) => ensure!(ledger.tile(&tile)? == bytes, differs()),
            None => {
                let leaves = entries(&bytes).filter(|leaves| leaves.len() == usize::from(tile.width));
                ledger.apply_entries(ledger.size(), &leaves.with_context(differs)?).with_context(differs)?;
            }
        }
    }
    let core = ledger
        .core_of(signed.checkpoint().epoch)
        .context("the checkpoint's epoch does not start within the exported entries")?;
    if let Some(end) = epochs::end(ledger.view(), signed.checkpoint().epoch)? {
        let is_last = end.handover() == Some(size);
        ensure!(is_last, "the checkpoint is signed by a core whose epoch ended before the last of these entries");
    }
    let certificate = signed.verify(&core, ledger.federation()).context("cannot verify the checkpoint")?;
    let time = certificate.time();
    match ledger.certified(certificate) {
        Err(ReplicaError::Diverged { .. }) => {
            anyhow::bail!("the exported entries differ from those that the core certified")
        }
        taken => drop(taken?),
    }
    say!("All {} entries match what the core of {name} certified, as of {}", size.0, rfc3339(time.0));
    say!("The federation's ID is {}: compare it with the ID known to its hospitals", ledger.federation());
    let witnesses = witnesses(ledger.view(), &core, &signed)?;
    witnesses.iter().for_each(show);
    let count = hospitals_outside(&core, ledger.view(), &witnesses)?;
    ensure!(
        count >= witnesses_min,
        "{count} hospitals outside the core signed as witnesses, but --witnesses-min requires {witnesses_min}"
    );
    Ok(())
}

/// How many hospitals stand behind witnesses that count: one may have several nodes, and one of the core others beside that.
fn hospitals_outside(core: &Core, view: &dyn View, witnesses: &[Witness]) -> anyhow::Result<usize> {
    let sites = |node: &NodeRecord| node.sites().map(|site| site.id.clone()).collect::<Vec<_>>();
    let mut of_core = BTreeSet::new();
    for member in core.members() {
        of_core.extend(kernel::node(view, &member.node)?.iter().flat_map(sites));
    }
    let valid = witnesses.iter().filter(|witness| witness.verdict.is_ok()).filter_map(|witness| witness.node.as_ref());
    let mut counted = BTreeSet::new();
    Ok(valid
        .map(sites)
        .filter(|sites| {
            let is_new = !sites.iter().any(|site| of_core.contains(site) || counted.contains(site));
            counted.extend(sites.iter().cloned());
            is_new
        })
        .count())
}

fn show(Witness { cosignature, node, verdict }: &Witness) {
    let name = cosignature.name();
    match (verdict, node) {
        (Ok(()), Some(node)) => {
            let sites: Vec<&str> = node.sites().map(|site| site.legal_name.as_str()).collect();
            let (time, id) = (rfc3339(cosignature.time().0), node.join.node_id());
            say!("Witness {name} signed this checkpoint at {time}: {}, node {id}", sites.join(", "));
        }
        (Err(why), _) => say!("A signature in the name of {name} does not count: {why}"),
        (Ok(()), None) => {}
    }
}
