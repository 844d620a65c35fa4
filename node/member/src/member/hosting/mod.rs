//! Stores other members' encrypted off-site copies, within the quotas that this node's operator has granted.
//!
//! A request reaches only the holding of the node that the transport has authenticated.

pub(crate) mod approval;
mod holding;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use approval::{Approval, identity_name};
pub use holding::DELETION_DELAY_DAYS;
use holding::{DAY_MS, Holding, Limits};
use serde::{Deserialize, Serialize};
use tessera_api::partners::{GrantCall, PartnerShown};
use tessera_base::home::replace;
use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::shares::{self, LONG, SHORT};
use tessera_base::time::now_ms;
use tessera_consensus::NodeId;
use tessera_consensus::kernel::{self, NodeRecord};
use tessera_federation::wire::v3::{StorageRefusal, StorageReply, StorageRequest};
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::Member;
use super::following::active_peers;

const GRANTS: &str = "partners.json";
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
/// An owner behind a relay is briefly disconnected whenever its copy exhausts a circuit.
const RECONNECT_GRACE: Duration = Duration::from_secs(10);
const STATUS_WAIT: Duration = Duration::from_secs(2);
const IDENTITY_BYTES_MAX: u64 = 64 * 1024;

#[derive(Default)]
pub(super) struct Hosting {
    /// By directory. Changes of the grants also hold this lock.
    holdings: Mutex<BTreeMap<PathBuf, Arc<Holding>>>,
    last_requests: Mutex<BTreeMap<NodeId, Instant>>,
}

#[derive(Serialize, Deserialize)]
struct Grant {
    name: String,
    /// This owner's own folder.
    directory: PathBuf,
    quota_bytes: u64,
}

/// By node ID, so that a new node with an old one's name inherits nothing.
type Grants = BTreeMap<String, Grant>;

fn grants(member: &Member) -> anyhow::Result<Grants> {
    let path = member.home.root().join(GRANTS);
    let failed = || format!("cannot read {}", path.display());
    match std::fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Grants::new()),
        json => serde_json::from_slice(&json.with_context(failed)?).with_context(failed),
    }
}

fn save(member: &Member, grants: &Grants) -> anyhow::Result<()> {
    Ok(replace(&member.home.root().join(GRANTS), &serde_json::to_vec_pretty(grants)?, 0o600)?)
}

fn holding(member: &Member, Grant { directory, .. }: &Grant) -> Arc<Holding> {
    let open = || Arc::new(Holding::new(directory.clone()));
    locked(&member.hosting.holdings).entry(directory.clone()).or_insert_with(open).clone()
}

/// Takes no lock, so that nothing waits behind a folder that hangs.
fn check_present(grant: &Grant, timeout: Duration) -> std::io::Result<()> {
    shares::run(&grant.directory, timeout, |root| Holding::new(root.to_owned()).check_present())?
}

fn with_holding<T: Send + 'static>(
    member: &Member,
    grant: &Grant,
    work: impl FnOnce(&Holding) -> std::io::Result<T> + Send + 'static,
) -> std::io::Result<T> {
    check_present(grant, SHORT)?;
    let holding = holding(member, grant);
    shares::run(&grant.directory, LONG, move |_| work(&holding))?
}

/// The other active member with this name.
pub(crate) fn peer_named(member: &Member, name: &str) -> anyhow::Result<(NodeId, NodeRecord)> {
    let mut named = active_peers(member)?.into_iter().filter(|(_, record)| record.join.join.name == name);
    let found = named.next().with_context(|| format!("no other active node is named {name}: see `tessera members`"))?;
    ensure!(named.next().is_none(), "several nodes are named {name}");
    Ok(found)
}

/// The grant of the active node with this name, or else of a suspended or removed one.
fn take_grant(member: &Member, grants: &mut Grants, name: &str) -> anyhow::Result<Grant> {
    let active = peer_named(member, name).ok().map(|(node, _)| node.to_string());
    let named = grants.iter().filter(|(_, grant)| grant.name == name).map(|(node, _)| node);
    let node = named.max_by_key(|node| Some(*node) == active.as_ref()).cloned();
    node.and_then(|node| grants.remove(&node))
        .with_context(|| format!("{name} has no storage here: see `tessera partner list`"))
}

pub fn list(member: &Member) -> anyhow::Result<Vec<PartnerShown>> {
    let shown = |grant: Grant| PartnerShown {
        used_bytes: with_holding(member, &grant, Holding::used_bytes).ok(),
        node: grant.name,
        directory: grant.directory,
        quota_bytes: grant.quota_bytes,
    };
    Ok(grants(member)?.into_values().map(shown).collect())
}

fn folder_for(member: &Member, owner: &NodeId, below: &Path) -> anyhow::Result<PathBuf> {
    let resolved = shares::run(below, SHORT, |it| shares::check_mounted(it).and_then(|()| it.canonicalize()))?;
    let below = resolved.with_context(|| format!("cannot use the directory {}", below.display()))?;
    ensure!(
        !below.starts_with(member.home.root().canonicalize()?),
        "choose a directory outside the node's own, or its backups would include the partner's data"
    );
    Ok(below.join(hex::encode(owner.hash().as_bytes())))
}

pub fn grant(member: &Member, call: &GrantCall) -> anyhow::Result<()> {
    let (owner, _) = peer_named(member, &call.node)?;
    let mut holdings = locked(&member.hosting.holdings);
    let mut grants = grants(member)?;
    let before = grants.remove(&owner.to_string()).map(|grant| grant.directory);
    let given = call.directory.as_deref().map(|below| folder_for(member, &owner, below)).transpose()?;
    if let Some(new) = given.as_ref().filter(|new| !new.exists()) {
        if let Some(old) = before.as_ref().filter(|old| shares::run(old, SHORT, Path::exists).unwrap_or(true)) {
            anyhow::bail!("the data is in {}: move that folder to {} first", old.display(), new.display());
        }
        holdings.remove(new);
    }
    if let Some(new) = &given {
        Holding::create(new).with_context(|| format!("cannot create {}", new.display()))?;
    }
    let directory = given.or(before).context("the first grant needs --directory")?;
    grants.insert(owner.to_string(), Grant { name: call.node.clone(), directory, quota_bytes: call.quota_bytes });
    save(member, &grants)
}

/// Returns the folder, which the operator may delete.
pub fn end(member: &Member, name: &str) -> anyhow::Result<PathBuf> {
    let _changing = locked(&member.hosting.holdings);
    let mut grants = grants(member)?;
    let ended = take_grant(member, &mut grants, name)?;
    save(member, &grants).map(|()| ended.directory)
}

/// The later of the two clocks, so that a slow one cannot shorten the delay of a deletion.
fn deletion_time_ms(member: &Member) -> u64 {
    member.site.base.clock.now().0.max(now_ms())
}

pub fn undelete(member: &Member, name: &str, days: u64) -> anyhow::Result<u64> {
    let (grant, now_ms) = (take_grant(member, &mut grants(member)?, name)?, deletion_time_ms(member));
    let undone = holding(member, &grant).undelete(now_ms.saturating_sub(days.saturating_mul(DAY_MS)), now_ms);
    undone.with_context(|| format!("cannot undelete in {}", grant.directory.display()))
}

/// The text of an approval file.
pub fn approve(member: &Member, name: &str) -> anyhow::Result<String> {
    let (owner, record) = peer_named(member, name)?;
    let grant = take_grant(member, &mut grants(member)?, name)?;
    let is_copying = locked(&member.hosting.last_requests).get(&owner).is_some_and(|it| it.elapsed() < RECONNECT_GRACE);
    ensure!(
        !is_copying && !member.peers()?.connected().contains(&owner),
        "{name} is still connected, and a restore would connect in its place: retry a minute after it has stopped"
    );
    let holding = holding(member, &grant);
    check_present(&grant, SHORT).with_context(|| format!("cannot read {}", grant.directory.display()))?;
    let admitted = [Some(&record.keys), record.earlier.last().map(|earlier| &earlier.keys)];
    let mut deposits = admitted.iter().flatten().map(|keys| holding.path(&identity_name(&keys.transport)));
    let deposit = deposits.find(|path| path.metadata().is_ok_and(|it| it.len() <= IDENTITY_BYTES_MAX));
    let deposit = deposit
        .with_context(|| format!("{name} has no copy here; if it was deleted, run `tessera partner undelete`"))?;
    let contact = |it: NodeRecord| anyhow::Ok((it.join.node_id(), it.keys.transport, member.peer_addresses(&it)?));
    let active = kernel::nodes(member.replica.view())?.into_iter().filter(NodeRecord::is_active);
    let approval = Approval {
        federation: member.replica.federation(),
        owner,
        partner: member.node,
        partner_name: member.config.name.clone(),
        sealed_identity: std::fs::read(deposit)?,
        members: active.map(contact).collect::<anyhow::Result<_>>()?,
    };
    Ok(approval.to_text())
}

pub(super) async fn answer(member: Arc<Member>, owner: NodeId, request: StorageRequest) -> StorageReply {
    let answered = spawn_blocking(move || {
        let Some(grant) = grants(&member)?.remove(&owner.to_string()) else {
            return Ok(StorageReply::Refused(StorageRefusal::NotGranted));
        };
        locked(&member.hosting.last_requests).insert(owner, Instant::now());
        // On a shared disk, partners are refused before this hospital's own images are.
        let reserve_bytes = member.config.archive.free_bytes_min.saturating_mul(2);
        let limits = Limits { quota_bytes: grant.quota_bytes, reserve_bytes };
        let now_ms = deletion_time_ms(&member);
        anyhow::Ok(with_holding(&member, &grant, move |it| it.answer(&request, &limits, now_ms))?)
    });
    answered.await.unwrap_or_else(|panic| Err(panic.into())).unwrap_or_else(|error| {
        tracing::warn!(?owner, error = format!("{error:#}"), "failed to answer a partner's storage request");
        StorageReply::Refused(StorageRefusal::Fault)
    })
}

pub fn coded_warnings(member: &Member) -> Vec<Message> {
    let warning = |grant: &Grant| {
        let error = check_present(grant, STATUS_WAIT).err()?;
        Some(message!(
            "the continuous copy of {} is unavailable: cannot read {}: {error}",
            grant.name,
            grant.directory.display()
        ))
    };
    grants(member).map_or_else(|error| vec![message!("{error:#}")], |all| all.values().filter_map(warning).collect())
}

in_english!(warnings(member: &Member) -> Vec<String> = coded_warnings);

/// Frees the space of deleted objects once their delay is over.
pub async fn expire(member: Arc<Member>) -> anyhow::Result<()> {
    loop {
        let member = member.clone();
        let round = move || {
            // The status reports grants that cannot be read.
            for grant in grants(&member).unwrap_or_default().values() {
                let passed_ms = member.site.base.clock.lower_bound().0;
                if let Err(error) = with_holding(&member, grant, move |it| it.expire(passed_ms)) {
                    tracing::warn!(owner = grant.name, %error, "failed to remove a partner's deleted objects");
                }
            }
        };
        spawn_blocking(round).await?;
        tokio::time::sleep(EXPIRY_INTERVAL).await;
    }
}
