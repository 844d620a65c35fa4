//! `tessera restore --drill --upgrade`: the verdict, and what going back to that backup would lose.

use std::time::{Duration, Instant};

use anyhow::bail;
use tessera_base::say::{coded, say};
use tessera_base::time::beijing;
use tessera_member::Member;
use tessera_member::backup::upgrade::Opened;
use tessera_services::hl7::Gateway;
use tessera_site::message;
use tessera_site::text::Message;

use super::call;
use crate::cli;
use crate::locale::localised;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

fn tell(text: impl Into<Message>) {
    say!("{}", localised(&text.into()));
}

pub(super) fn report(
    opened: anyhow::Result<Opened>,
    began: Instant,
    taken_ms: u64,
    options: &cli::Restore,
) -> anyhow::Result<()> {
    let taken = beijing(taken_ms);
    let opened = opened.and_then(check_readable).map_err(|error| {
        anyhow::Error::msg(message!("the upgrade drill failed, so do not upgrade: {}", coded(&error)))
    })?;
    tell(message!(
        "the upgrade drill passed in {} s: version {} read {} studies, {} object records, {} ledger \
             entries, and {} records in {} tables. No image was read",
        began.elapsed().as_secs(),
        env!("CARGO_PKG_VERSION"),
        opened.studies,
        opened.objects,
        opened.ledger_entries,
        opened.tables.values().map(|it| it.records).sum::<u64>(),
        opened.tables.len()
    ));
    tell(message!("opening and migrating took {:.1} s; expect as much at the first start", opened.start.as_secs_f64()));
    tell(message!(
        "the way back is to restore this backup with the old program. That loses what only this node has \
             stored since {taken}: images, reports, orders, crosswalk rows, audit records and undelivered \
             results"
    ));
    tell(message!(
        "the backup is at protocol {}. Once a protocol that the old program lacks is activated, there is \
             no way back",
        opened.protocol
    ));
    let status =
        async { tokio::time::timeout(ANSWER_TIMEOUT, call(&options.dir, tessera_api::status::status())).await };
    if let Ok(Ok(now)) = tokio::runtime::Handle::current().block_on(status)
        && opened.node.starts_with(&now.node)
    {
        tell(message!(
            "the running node has {} more studies than this backup",
            now.studies.saturating_sub(opened.studies)
        ));
    }
    Ok(())
}

pub(super) fn open_services(member: &Member) -> anyhow::Result<()> {
    Gateway::open(&member.config, member.site.clone(), member.archive.clone()).map(drop)
}

fn check_readable(opened: Opened) -> anyhow::Result<Opened> {
    let unreadable = opened.tables.iter().filter(|it| it.1.unreadable > 0);
    let unreadable = Vec::from_iter(unreadable.map(|(name, it)| format!("{name} {}/{}", it.unreadable, it.records)));
    if !unreadable.is_empty() {
        bail!(message!(
            "this program cannot read some records ({}); report this to its supplier",
            unreadable.join(", ")
        ));
    }
    Ok(opened)
}
