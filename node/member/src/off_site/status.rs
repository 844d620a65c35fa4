//! The copies in the node's status, warnings and metrics. Nothing here waits for a store.

use tessera_api::off_site::OffSiteStatus;
use tessera_base::config::OffSiteConfig;
use tessera_base::exposition::Exposition;
use tessera_base::time::now_ms;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::capture::extent;
use super::sheet::Sheet;
use super::state::Folder;
use crate::member::Member;

const LAG_MAX_MS: u64 = 60_000;
const RECORDS_LAG_SECONDS_MAX: u64 = 10;

pub fn status(member: &Member) -> Vec<OffSiteStatus> {
    member.config.off_site.iter().map(|config| status_of(member, config)).collect()
}

/// The time up to which a copy is complete. It needs no running node.
pub fn copied_ms(home: &tessera_base::home::Home, config: &OffSiteConfig) -> Option<u64> {
    Some(Folder::of(home, &config.name).load()).filter(|state| state.location == config.location())?.copied_ms
}

/// About when the node last wrote to a copy, even to one that has vanished since.
pub(crate) fn reached_ms(home: &tessera_base::home::Home, config: &OffSiteConfig) -> Option<u64> {
    let state = Folder::of(home, &config.name).load();
    state.copied_ms.or(state.was_used.then_some(state.protected_ms))
}

/// What a copy's stored state says about a restore from it.
pub(crate) struct LastKnown {
    pub copied_ms: Option<u64>,
    pub checked_ms: Option<u64>,
    pub is_failing: bool,
}

/// It needs no running node.
pub(crate) fn last_known(home: &tessera_base::home::Home, config: &OffSiteConfig) -> LastKnown {
    let state = Folder::of(home, &config.name).load();
    let state = Some(state).filter(|state| state.location == config.location()).unwrap_or_default();
    let [round_failure, ..] = &state.failures;
    LastKnown { copied_ms: state.copied_ms, checked_ms: state.checked_ms, is_failing: round_failure.is_some() }
}

fn status_of(member: &Member, config: &OffSiteConfig) -> OffSiteStatus {
    let (home, folder, location) = (&member.home, Folder::of(&member.home, &config.name), config.location());
    let state = Some(folder.load()).filter(|state| state.location == location).unwrap_or_default();
    let age_ms = |at: u64| if at == 0 { 1 } else { now_ms().saturating_sub(at).max(1) };
    let progress = member.copies.of(&config.name).get();
    let images_ms = progress.images_at.map_or(u64::MAX, |at| at.elapsed().as_millis() as u64 + 1);
    let unprotected_ms =
        if state.extent == Some(extent(member)) { 0 } else { age_ms(state.protected_ms).min(images_ms) };
    let records_ms = Some(progress.records_ms).filter(|at| *at > 0).or(state.copied_ms);
    let kind = match (&config.directory, &config.partner) {
        (Some(_), _) => "directory",
        (_, Some(_)) => "partner",
        _ => "s3",
    };
    OffSiteStatus {
        name: config.name.clone(),
        kind: kind.into(),
        location,
        copied_at: state.copied_ms.map(|at| at / 1000),
        unprotected_seconds: unprotected_ms.div_ceil(1000),
        is_behind: state.copied_ms.is_none_or(|at| age_ms(at) > LAG_MAX_MS.max(3 * config.interval_ms)),
        records_behind_seconds: age_ms(records_ms.unwrap_or(state.protected_ms)) / 1000,
        records_copied_at: records_ms.map(|at| at / 1000),
        segment: progress.position.map_or(state.segment, |end| end.number),
        written_bytes: progress.written_bytes,
        pending_bytes: progress.pending_bytes,
        stored_bytes: state.stored_bytes,
        checked_at: state.checked_ms.map(|at| at / 1000),
        damaged_chunks: folder.resends().len() as u64,
        missing_packs: state.missing_packs,
        failure: state.failures.into_iter().flatten().next().or(progress.log_failure),
        preserved: state.preserved,
        has_sheet: Sheet::of(home, &member.secrets.site, config).is_ok_and(|sheet| sheet.is_printed(home)),
    }
}

pub fn coded_warnings(member: &Member) -> Vec<Message> {
    status(member).iter().flat_map(warnings_of).collect()
}

/// Its failure comes first, and explains its lag.
pub fn warnings_of(copy: &OffSiteStatus) -> Vec<Message> {
    let OffSiteStatus { name, damaged_chunks, missing_packs, .. } = copy;
    let mut texts = Vec::new();
    texts.extend(
        copy.failure.as_ref().map(|why| message!("failed: {}", Message::from_stored(why))).or_else(|| lag_of(copy)),
    );
    if *damaged_chunks > 0 {
        texts
            .push(message!("has {damaged_chunks} damaged chunks. The node replaces those that it has on its own disk"));
    }
    if *missing_packs > 0 {
        texts.push(message!(
            "lacks parts of {missing_packs} image packs, which are damaged or absent on this node's disk, or \
             were evicted before this copy began"
        ));
    }
    for snapshot in &copy.preserved {
        texts.push(message!(
            "preserves the snapshot {snapshot}, which may hold data that this node lacks. Restoring it would lose \
             everything since. If nothing is missing, give it up with `tessera off-site release --name {name} \
             {snapshot}`"
        ));
    }
    if !copy.has_sheet {
        texts.push(message!("has no current recovery sheet: print one with `tessera off-site sheet --name {name}`"));
    }
    texts.into_iter().map(|text| message!("the continuous copy {name} {text}")).collect()
}

fn lag_of(copy: &OffSiteStatus) -> Option<Message> {
    let unprotected_seconds = copy.unprotected_seconds;
    if copy.records_copied_at.is_some() && copy.records_behind_seconds > RECORDS_LAG_SECONDS_MAX {
        return Some(message!(
            "lacks the records of the last {} s, which a restore would lose. Check the link to the copy and its free \
             space",
            copy.records_behind_seconds
        ));
    }
    match (copy.copied_at, unprotected_seconds) {
        _ if !copy.is_behind => None,
        (None, _) => Some("is not yet complete".into()),
        (_, 0) => Some("is behind: it has all images, but not the newest state of the databases".into()),
        _ => Some(message!("is behind: the oldest unprotected image is {unprotected_seconds} s old")),
    }
}

in_english!(warnings(member: &Member) -> Vec<String> = coded_warnings);

pub fn write_metrics(copies: &[OffSiteStatus], out: &mut Exposition) {
    if copies.is_empty() {
        return;
    }
    let mut gauge = |name: &str, help: &str, value: fn(&OffSiteStatus) -> u64| {
        out.by("copy", name, help, copies.iter().map(|copy| (&copy.name, value(copy))));
    };
    gauge("off_site_unprotected_seconds", "Age of the oldest image that the copy lacks.", |it| it.unprotected_seconds);
    let help = "Age of the oldest record that the copy lacks.";
    gauge("off_site_records_behind_seconds", help, |it| it.records_behind_seconds);
    gauge("off_site_written_bytes", "Uploaded since the node started.", |it| it.written_bytes);
    let help = "The time up to which the copy is complete, in Unix time; 0 if it never was.";
    gauge("off_site_copied_timestamp_seconds", help, |it| it.copied_at.unwrap_or(0));
    gauge("off_site_pending_bytes", "Images that the running round has yet to upload.", |it| it.pending_bytes);
    gauge("off_site_stored_bytes", "Size of the newest snapshot.", |it| it.stored_bytes);
    gauge("off_site_damaged_chunks", "Damaged chunks that are not yet replaced.", |it| it.damaged_chunks);
    gauge("off_site_failing", "Whether the last attempt failed.", |it| it.failure.is_some().into());
}
