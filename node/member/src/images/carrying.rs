//! Drops the objects that the archive database carries, once the off-site copies have their packs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tessera_base::internal::spawn_blocking;

use crate::member::Member;
use crate::off_site;

/// Also gives a standby the time to download the packs.
const INTERVAL: Duration = Duration::from_secs(600);
/// A copy that fails for longer must not make the database grow.
const CARRIED_FOR_MAX: Duration = Duration::from_secs(7 * 86_400);

pub async fn release_carried(member: Arc<Member>) -> anyhow::Result<()> {
    loop {
        let (pixels, listed_at) = (member.archive.pixels().clone(), Instant::now());
        let (carried, pixels) = spawn_blocking(move || (pixels.carried(), pixels)).await?;
        tokio::time::sleep(INTERVAL).await;
        while listed_at.elapsed() < CARRIED_FOR_MAX && !is_copied(&member, listed_at.elapsed() - INTERVAL / 2) {
            tokio::time::sleep(INTERVAL).await;
        }
        if let Err(error) = spawn_blocking(move || carried?.iter().try_for_each(|it| pixels.stop_carrying(it))).await? {
            tracing::warn!(%error, "failed to drop carried objects; will retry");
        }
    }
}

/// Whether every copy has the images of this age.
fn is_copied(member: &Member, age: Duration) -> bool {
    off_site::status(member).iter().all(|it| it.copied_at.is_some() && it.unprotected_seconds < age.as_secs())
}
