//! The status of the index keys, and the report of whether this node's shares would survive the loss of its disk.

use std::sync::Arc;
use std::time::Duration;

use tessera_api::index_keys::{IndexKeys, KeyHolder, KeySharing};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_consensus::kernel::{self, custody};
use tessera_federation::machine::index_keys;

use crate::backup::schedule;
use crate::member::Member;
use crate::off_site;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Any backup has the sealing key, but an old one may no longer exist.
const BACKUP_AGE_SECONDS_MAX: u64 = 30 * 86_400;

/// `None` for a node on its own, whose index has nobody else's patients.
pub fn status(member: &Member) -> anyhow::Result<Option<IndexKeys>> {
    if member.replica.genesis().joins.len() == 1 {
        return Ok(None);
    }
    let ledger = member.ledger();
    let (state, now) = (ledger.state(), ledger.known_until()?);
    let mut shown = IndexKeys {
        is_approved: custody::is_approved(state)?,
        exposed_from: ledger.domain().has_keys().then_some(ledger.domain().founding_year),
        protected_from: index_keys::protected_from(state)?,
        ..IndexKeys::default()
    };
    for year in index_keys::years_due(state, now)? {
        let round = index_keys::open_round(state, member.replica.federation(), year, now)?;
        shown.pending_years.extend(round.map(|round| round.year));
    }
    for custodians in custody::custodians(state)? {
        let mut holders = Vec::new();
        for node in &custodians.nodes {
            if kernel::node(state, node)?.is_some_and(|record| record.is_active()) {
                holders
                    .push(KeyHolder { name: ledger.node_name(node), has_backup: index_keys::has_backup(state, node)? });
            }
        }
        holders.sort_by(|one, other| one.name.cmp(&other.name));
        shown.sharings.push(KeySharing { needed: custodians.needed, holders });
    }
    Ok(Some(shown))
}

fn has_recent_backup(member: &Member) -> bool {
    let copies = off_site::status(member).into_iter().filter(|it| it.has_sheet).filter_map(|it| it.copied_at);
    let newest = copies.chain(schedule::state(&member.home).last_success).max();
    newest.is_some_and(|at| (now_ms() / 1000).saturating_sub(at) <= BACKUP_AGE_SECONDS_MAX)
}

pub async fn report_backups(member: Arc<Member>) -> anyhow::Result<()> {
    loop {
        // First, so that the off-site copies have loaded their state.
        tokio::time::sleep(CHECK_INTERVAL).await;
        let member = member.clone();
        spawn_blocking(move || member.site.base.dealer.report_backup(has_recent_backup(&member))).await?;
    }
}
