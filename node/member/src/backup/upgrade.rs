//! The upgrade drill: this program opens a backup's databases in a scratch directory, as a start would.
//!
//! No worker, listener or peer network is started, so nothing is sent. Image packs are not copied.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tessera_archive::Archive;
use tessera_base::config::Config;
use tessera_base::home::{Home, remove_if_there};
use tessera_consensus::kernel::gates;
use tessera_site::catalogue;
use tessera_site::store::TableCount;
use tessera_storage::pixels::SiteKey;

use super::restore::Backup;
use super::target::claim;
use crate::databases::open_archive;
use crate::founding::installed;
use crate::member::Member;

const PAGE_STUDIES: usize = 256;

#[derive(Default)]
#[non_exhaustive]
pub struct Opened {
    pub node: String,
    pub protocol: u32,
    /// How long opening and migrating the databases took.
    pub start: Duration,
    pub studies: u64,
    pub objects: u64,
    pub ledger_entries: u64,
    pub tables: BTreeMap<String, TableCount>,
}

/// `open_services` opens what the layers above keep in the same databases. Blocks, and needs a tokio runtime.
pub fn run(
    backup: Backup,
    scratch: &Path,
    open_services: impl FnOnce(&Member) -> anyhow::Result<()>,
) -> anyhow::Result<Opened> {
    let directory = super::drill::scratch_directory(scratch)?;
    let home = Home::new(directory.path());
    // The marker stays, so that nobody can start what a killed drill leaves behind.
    let _claim = claim(&home)?;
    backup.unpack_records(&home)?;
    open_and_read(home, open_services)
}

pub(crate) fn open_and_read(
    home: Home,
    open_services: impl FnOnce(&Member) -> anyhow::Result<()>,
) -> anyhow::Result<Opened> {
    // It would name the backup directory, to which the journal of restrictions is mirrored.
    remove_if_there(&home.backup_state())?;
    let began = Instant::now();
    let member = open(home)?;
    open_services(&member)?;
    read(&member, began.elapsed())
}

fn open(home: Home) -> anyhow::Result<Arc<Member>> {
    let (config, secrets, (own, genesis)) = (Config::read(&home.config())?, home.load_secrets()?, installed(&home)?);
    let engine = Arc::new(open_archive(&home, &secrets.site)?);
    let archive = Archive::open(engine, &home.pixels(), SiteKey::new(*secrets.site), config.clone())?;
    Member::open(home, config, secrets, &own, genesis, archive)
}

fn read(member: &Member, start: Duration) -> anyhow::Result<Opened> {
    super::drill::audit_ledger(&member.replica)?;
    let mut opened = Opened {
        node: member.node.to_string(),
        protocol: gates::protocol(member.replica.view())?,
        start,
        ledger_entries: member.replica.size().0,
        tables: member.site.base.store.read_every_table()?,
        ..Opened::default()
    };
    let (view, mut after) = (member.archive.catalogue().view(), String::new());
    while let page = catalogue::studies_after(view, &after, PAGE_STUDIES)?
        && !page.is_empty()
    {
        for study in page {
            after = study.description.study;
            catalogue::series_of(view, &after)?;
            catalogue::declared::entry(view, &after)?;
            opened.studies += 1;
            opened.objects += catalogue::objects_of(view, &after, None)?.len() as u64;
        }
    }
    Ok(opened)
}
