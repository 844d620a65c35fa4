//! The conditions under which converting packs would harm a restore, a backup or an off-site copy.

use std::time::Instant;

use anyhow::ensure;
use indicatif::HumanBytes;
use tessera_base::shares::{self, SHORT};
use tessera_base::time::now_ms;
use tessera_site::message;
use tessera_site::store::node_tables::COMPRESSION_PROGRESS;

use crate::backup::{growth, schedule};
use crate::member::Member;
use crate::restrictions::GENERATION;

/// Whether no backup was written since a restore or rebuild. That backup is compared with its predecessor, pack by
/// pack, and would take converted packs for lost ones.
pub(super) fn awaits_first_backup(member: &Member) -> bool {
    let restored_ms = std::fs::read_to_string(member.home.root().join(GENERATION)).ok().and_then(|it| it.parse().ok());
    restored_ms.is_some_and(|at: u64| at <= now_ms() && schedule::state(&member.home).last_written <= Some(at / 1000))
}

pub(super) fn check_restored(member: &Member) -> anyhow::Result<()> {
    let pixels = member.archive.pixels();
    ensure!(
        !pixels.has_pending()? && !pixels.has_lacking(),
        message!("the restore has not brought all images back; see `tessera missing-images`")
    );
    ensure!(
        member.config.backup.is_none() || !awaits_first_backup(member),
        message!("the first backup since the restore or rebuild is not written yet")
    );
    Ok(())
}

/// Converted packs must not fill a disk that has to take new images.
pub(super) fn check_destinations(member: &Member, bytes: u64) -> anyhow::Result<()> {
    let copies = member.config.off_site.iter().filter_map(|it| it.directory.as_ref());
    for directory in member.config.backup.iter().map(|it| &it.to).chain(copies) {
        let free = shares::run(directory, SHORT, growth::used_and_free)?.map_or(0, |(_, free)| free);
        ensure!(
            free >= bytes,
            message!(
                "{} must be mounted and have {} free to receive the compressed images",
                directory.display(),
                HumanBytes(bytes)
            )
        );
    }
    Ok(())
}

/// Nor must they use up a quota. A bucket or partner does not tell its own, so the operator states what it can spare.
pub(super) fn check_quotas(member: &Member, batch_bytes: u64) -> anyhow::Result<()> {
    let Some(copy) = member.config.off_site.iter().find(|it| it.directory.is_none()) else { return Ok(()) };
    let (converted, freed) = COMPRESSION_PROGRESS.get(&member.site.base.store, &())?.unwrap_or_default();
    ensure!(
        converted.saturating_sub(freed) + batch_bytes <= member.config.compression.unwrap_or_default().upload_bytes_max,
        message!(
            "the continuous copy {} needs about {} more; check its quota, raise [compression] upload_bytes_max in \
             tessera.toml, and restart the node",
            copy.name,
            HumanBytes(member.archive.pixels().savings().earlier_bytes / 2 + batch_bytes / 2)
        )
    );
    Ok(())
}

/// Whether every copy has the packs from before `listed_at`, the converted ones included. Fails for one that is down.
pub(super) fn are_copies_current(member: &Member, listed_at: Instant) -> anyhow::Result<bool> {
    member.config.off_site.iter().try_fold(true, |are_current, copy| {
        let progress = member.copies.of(&copy.name).get();
        ensure!(
            !progress.has_round_failed && progress.log_failure.is_none(),
            message!("the continuous copy {} cannot receive images; see `tessera off-site status`", copy.name)
        );
        Ok(are_current && progress.replaced.is_empty() && progress.images_at >= Some(listed_at))
    })
}
