//! Refuses a recovery step that cannot succeed, before it changes anything: a statement stops a node's signing for
//! good, and a kept decision is carried out at every start.

use std::path::Path;

use anyhow::{Context, bail, ensure};
use tessera_consensus::checkpoint::Core;
use tessera_consensus::recovery::{Decision, REASON_BYTES_MAX, Recovery, RecoveryError, SignedStatement};
use tessera_consensus::replica::Replica;
use tessera_consensus::replica::recovering::BeginError;
use tessera_consensus::{FederationId, NodeId};

use super::names;
use crate::arguments::RecoveryStatement;

/// The members of the next core, if enough nodes remain to decide on it.
pub(super) fn next_core(core: &Core, options: &RecoveryStatement) -> anyhow::Result<Vec<NodeId>> {
    ensure!(
        options.without.iter().all(|name| core.members().iter().any(|member| member.name.as_str() == name)),
        "--without names a node that is not in the core; the core is: {}",
        names(core)
    );
    let staying = core.members().iter().filter(|it| options.without.iter().all(|name| name != it.name.as_str()));
    let next = Vec::from_iter(staying.map(|member| member.node));
    ensure!(!next.is_empty(), "--without leaves no node in the core. Nothing was changed");
    ensure!(
        next.len() >= core.threshold() || options.excluded_will_sign,
        "a decision needs statements from {} core nodes, but --without leaves only {}. Nothing was changed. Restore \
         the lost core nodes from their backups; or, if nodes that you leave out can still write statements, add \
         --excluded-will-sign",
        core.threshold(),
        next.len()
    );
    Ok(next)
}

/// Checks the statement as `decide` will.
pub(super) fn statement(signed: &SignedStatement, core: &Core, federation: FederationId) -> anyhow::Result<()> {
    ensure!(
        signed.statement.reason.len() <= REASON_BYTES_MAX,
        "--reason may have at most {REASON_BYTES_MAX} bytes, which is {} Chinese characters. Nothing was changed",
        REASON_BYTES_MAX / 3
    );
    match Recovery::new(vec![signed.clone()]).verify(core, federation) {
        Ok(_) | Err(RecoveryError::TooFew { .. }) => Ok(()),
        Err(error) => bail!("no decision could use this node's statement: {error}. Nothing was changed"),
    }
}

/// Checks that `bytes` bytes can be written to a file, which may also be a pipe.
pub(super) fn writable(path: &Path, bytes: usize) -> anyhow::Result<()> {
    let is_directory = path.is_dir() || path.to_string_lossy().ends_with('/');
    ensure!(!is_directory, "--out must name a file, and {} is a directory. Nothing was changed", path.display());
    if path.exists() && !path.is_file() {
        return Ok(());
    }
    // The name under which the file is drafted.
    let mut draft = path.as_os_str().to_owned();
    draft.push(".new");
    let written = std::fs::write(&draft, vec![0; bytes]);
    written
        .and(std::fs::remove_file(&draft))
        .with_context(|| format!("nothing was changed: cannot write {}", path.display()))
}

/// Checks that this ledger can go on from a decision, or has done so already.
pub(super) fn decision(replica: &Replica, decision: &Decision) -> Result<(), BeginError> {
    let Some(decided) = replica.decided(&decision.recovery)? else { return Ok(()) };
    let (base, have) = (decided.base.checkpoint(), replica.certified_size());
    if !decision.has_entries_of(base) {
        return Err(BeginError::OtherEntries);
    }
    if have > base.size { Err(BeginError::Void { have: have.0, base: base.size.0 }) } else { Ok(()) }
}
