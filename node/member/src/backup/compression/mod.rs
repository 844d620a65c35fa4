//! Decides when the pixel store converts packs to compressed records, and shows the result.
//!
//! Recent arrivals are converted by themselves, and an existing archive while the operator agrees. The store knows
//! which packs remain, so a restart repeats at most one.

mod obstacles;
mod worker;

use tessera_api::compression::{CompressionStatus, CompressionTime};
use tessera_base::config::StorageCompression;
use tessera_base::exposition::Exposition;
use tessera_base::locked;
use tessera_site::features::audit::Action;
use tessera_site::finding::Finding;
use tessera_site::store::node_tables::{COMPRESSION_AGREED, COMPRESSION_PROGRESS};
use tessera_site::{Caller, message};

pub use self::worker::{before_backup, now, run};
use crate::member::Member;

fn check_on(member: &Member) -> tessera_api::Result<()> {
    match member.config.compression_mode() {
        StorageCompression::Off => {
            Err(tessera_api::Error::refused(message!("compression is off: see [compression] mode in tessera.toml")))
        }
        _ => Ok(()),
    }
}

fn is_agreed(member: &Member) -> anyhow::Result<bool> {
    Ok(COMPRESSION_AGREED.get(&member.site.base.store, &())?.unwrap_or(false))
}

/// Gives or withdraws the agreement, in one write with its audit record. Blocks.
pub fn agree(member: &Member, caller: &Caller, is_agreed: bool) -> tessera_api::Result<()> {
    let detail = match is_agreed {
        true => check_on(member).map(|()| message!("agreed to compress the existing archive"))?,
        false => message!("paused compressing the existing archive"),
    };
    let (audit, store) = (&member.site.users.audit, &member.site.base.store);
    let mut batch = audit.batch(caller, Action::SettingsChanged, detail)?;
    COMPRESSION_AGREED.put(store, &mut batch, &(), &is_agreed);
    tokio::runtime::Handle::current().block_on(audit.durable(store.submit(batch)?))?;
    member.conversion.wake.notify_one();
    Ok(())
}

pub fn status(member: &Member) -> anyhow::Result<CompressionStatus> {
    let (savings, mut status) = (member.archive.pixels().savings(), CompressionStatus::default());
    status.mode = match member.config.compression_mode() {
        StorageCompression::Off => CompressionTime::Off,
        StorageCompression::OnArrival => CompressionTime::OnArrival,
        _ => CompressionTime::Later,
    };
    (status.original_bytes, status.stored_bytes) = (savings.original_bytes, savings.stored_bytes);
    (status.recent_bytes, status.existing_bytes) = (savings.recent_bytes, savings.earlier_bytes);
    (status.converted_bytes, _) = COMPRESSION_PROGRESS.get(&member.site.base.store, &())?.unwrap_or_default();
    (status.is_agreed, status.obstacle) = (is_agreed(member)?, locked(&member.conversion.obstacle).clone());
    Ok(status)
}

pub fn finding(status: &CompressionStatus) -> Option<Finding> {
    let why = status.obstacle.as_ref()?;
    Some(Finding::warning("compression.stalled", message!("image compression is held up, and will be retried: {why}")))
}

pub fn write_metrics(status: &CompressionStatus, out: &mut Exposition) {
    out.gauge("compression_original_bytes", "What the image packs would take uncompressed.", status.original_bytes);
    out.gauge("compression_stored_bytes", "What the image packs take.", status.stored_bytes);
    let pending = [("recent", status.recent_bytes), ("existing", status.existing_bytes)];
    out.by("images", "compression_pending_bytes", "Image packs that await compression.", pending);
}
