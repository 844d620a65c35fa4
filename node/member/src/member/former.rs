//! Opens the ledgers of the federations that the node has left, so that the site can carry its restrictions over.

use std::path::Path;
use std::sync::Arc;

use tessera_base::home::Home;
use tessera_consensus::raft::state_machine::RAFT_APPLIED;
use tessera_consensus::replica::{self, Replica};
use tessera_federation::machine::Machine;
use tessera_site::Site;
use tessera_storage::rocks::{EngineOptions, RocksEngine};

fn open(path: &Path, present: &Replica) -> anyhow::Result<Option<Replica>> {
    if !RocksEngine::exists(path)? {
        return Ok(None);
    }
    let tables = [&replica::TABLES[..], &[RAFT_APPLIED]].concat();
    let engine = RocksEngine::open(path, &tables, EngineOptions::default())?;
    Ok(Replica::open_former(Arc::new(engine), present.genesis().clone(), Arc::new(Machine))?)
}

/// A ledger that cannot be read counts as missing: the node starts, holds back those patients, and warns.
pub(super) fn carry_over(home: &Home, site: &Site) -> anyhow::Result<()> {
    let (joining, present) = (site.joining(), site.base.ledger.replica());
    let done = Vec::from_iter(joining.carried()?.into_iter().chain([present.federation()]).map(|it| home.ledger(it)));
    let mut ledgers = Vec::new();
    for entry in std::fs::read_dir(home.root().join("federation"))? {
        let path = entry?.path().join("ledger");
        if path.is_dir() && !done.contains(&path) {
            match open(&path, present) {
                Ok(ledger) => ledgers.extend(ledger),
                Err(error) => tracing::error!(%error, ?path, "failed to open the ledger of a former federation"),
            }
        }
    }
    Ok(joining.start(ledgers, &site.supervisor)?)
}
