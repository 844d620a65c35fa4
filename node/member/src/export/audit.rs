//! Gets an export into the audit trail. The export never opens the node's own database, so it leaves its record in a
//! file, which the node collects from its directory or that of its backups. A crash may repeat a record.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_base::home::{Home, replace};
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::shares::{self, LONG};
use tessera_base::time::{now_ms, rfc3339};
use tessera_consensus::SiteId;
use tessera_policy::Role;
use tessera_site::features::audit::Concerning;
use tessera_site::text::Message;
use tessera_site::{Caller, message};
use tokio::runtime::Handle;

use super::Export;
use crate::backup::repository::names_in;
use crate::backup::target;
use crate::founding::installed;
use crate::member::Member;

const EXTENSION: &str = ".export-audit";
/// The node must be able to read what another user has written. It names no patient.
const MODE: u32 = 0o644;
const RECORD_BYTES_MAX: u64 = 1 << 20;
const INTERVAL: Duration = Duration::from_secs(60);

#[derive(Serialize, Deserialize)]
struct Record {
    began_ms: u64,
    user: String,
    sites: Vec<SiteId>,
    from: String,
    to: String,
}

/// A keyed hash, so that access to the backup directory is not enough to add to the trail.
fn name_of(member: &Member, json: &[u8]) -> String {
    let key = blake3::derive_key("tessera export audit 1", &*member.secrets.site);
    format!("{}{EXTENSION}", &blake3::keyed_hash(&key, json).to_hex()[..32])
}

/// Writes the record durably, as near to the node as it can. Returns what to do if that is not the node's directory.
pub(super) fn leave(export: &Export, member: &Member, source: &Path) -> anyhow::Result<Option<Message>> {
    let sites = member.config.site.iter().map(|it| it.id.clone()).filter(|it| export.wants(it.as_str())).collect();
    let (from, to) = (source.display().to_string(), export.to.display().to_string());
    let json = serde_json::to_vec_pretty(&Record { began_ms: now_ms(), user: export.user.clone(), sites, from, to })?;
    let write = |directory: &Path| -> anyhow::Result<PathBuf> {
        let path = directory.join(name_of(member, &json));
        replace(&path, &json, MODE)?;
        // Overrides the umask, where the file system has modes.
        drop(fs::set_permissions(&path, fs::Permissions::from_mode(MODE)));
        Ok(path)
    };
    let is_own = |home: &Home| installed(home).is_ok_and(|(own, _)| own.node_id() == member.node);
    let node = &export.node;
    if is_own(node) && node.check_in_service().is_ok() && !target::is_standby(node) && write(node.root()).is_ok() {
        return Ok(None);
    }
    let path = write(source).or_else(|_| write(&export.to))?;
    Ok(Some(message!(
        "The audit record of this export is {}. Unless that is in the node's regular backup directory, move it into \
         the node's directory.",
        path.display()
    )))
}

/// The node's worker.
pub async fn collect_records(member: Arc<Member>) -> anyhow::Result<()> {
    let mut undeleted = BTreeSet::new();
    loop {
        let member = member.clone();
        let step = move || {
            for directory in std::iter::once(member.home.root().to_owned()).chain(member.restrictions.directory()) {
                if let Err(error) = collect(&member, &directory, &mut undeleted) {
                    tracing::warn!(error = say::whole(&error), "cannot collect the audit records of exports");
                }
            }
            undeleted
        };
        undeleted = spawn_blocking(step).await?;
        tokio::time::sleep(INTERVAL).await;
    }
}

/// `undeleted` has the files that are in the trail already. Blocks.
fn collect(member: &Member, directory: &Path, undeleted: &mut BTreeSet<String>) -> anyhow::Result<()> {
    // Backups report a directory that does not answer.
    let Ok(Ok(mut names)) = shares::run(directory, LONG, names_in) else { return Ok(()) };
    names.retain(|name| name.ends_with(EXTENSION) && !undeleted.contains(name));
    for name in names {
        let path = directory.join(&name);
        let json = shares::run(directory, LONG, move |_| read(&path))?.unwrap_or_default();
        if name_of(member, &json) != name {
            tracing::warn!(file = name, "an export's audit record is unreadable, altered or another node's");
            continue;
        }
        let Record { began_ms, user, sites, from, to } = serde_json::from_slice(&json)?;
        for site in sites {
            let caller = Caller::operator(site, &user, Role::Service);
            let detail = message!("export of all images from {from} to {to}, begun at {}", rfc3339(began_ms));
            Handle::current().block_on(member.site.users.audit.log_export(&caller, &Concerning::Nobody, detail))?;
        }
        let path = directory.join(&name);
        if !matches!(shares::run(directory, LONG, move |_| fs::remove_file(path)), Ok(Ok(()))) {
            undeleted.insert(name);
        }
    }
    Ok(())
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut json = Vec::new();
    fs::File::open(path)?.take(RECORD_BYTES_MAX).read_to_end(&mut json)?;
    Ok(json)
}
