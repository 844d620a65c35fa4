//! A new machine takes a node over: it fences the continuous copies and replaces the keys, and the old machine stops.
//!
//! [`mark`] only records what is to be done. The node does it from its first start, in steps that can be repeated.

mod isolation;
mod keys;
mod lone;
mod watch;

use anyhow::ensure;
use tessera_base::home::Home;
use tessera_consensus::kernel::{self, rotation};
use tessera_consensus::wire::v1::Role;
use tessera_federation::outbox::Outbox;
use tessera_site::message;
use tessera_site::store::Vault;
use tessera_site::text::Message;
use tessera_storage::engine::wait_durable;

pub use self::isolation::isolation_finding;
pub use self::keys::{await_keys, finding, replace_keys};
pub use self::lone::begin_epoch;
pub use self::watch::{check_copies, check_partners, watch};
use crate::backup::repository::Repository;
use crate::databases::open_archive;
use crate::founding::installed;
use crate::member::claim::{Claim, KeyState};
pub use crate::member::claim::{holds_fence, is_pending, mark_backup};
use crate::member::pending_recovery::PendingRecovery;
use crate::member::{epochs, open_ledger, rotation_file, seat};
use crate::off_site::fence::Fence;
use crate::{off_site, restrictions};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Keys {
    Replace,
    Keep,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Lone,
    Observer,
    Member,
    /// The rest of the core is a quorum.
    Core {
        may_rotate: bool,
    },
    /// The core cannot certify without it.
    EssentialCore {
        is_only: bool,
    },
}

impl Kind {
    fn of(home: &Home) -> anyhow::Result<Self> {
        let (own, genesis) = installed(home)?;
        let (node, replica) = (own.node_id(), open_ledger(home, genesis)?);
        let (core, mut others) = (replica.core()?, 0);
        for other in core.members().iter().filter(|it| it.node != node) {
            others += usize::from(!rotation::has_vacated_seat(replica.view(), &other.node)?);
        }
        Ok(match core.member(&node) {
            None if own.join.role == Role::Observer => Self::Observer,
            None => Self::Member,
            Some(_) if kernel::nodes(replica.view())?.len() == 1 => Self::Lone,
            Some(_) if others < core.threshold() => Self::EssentialCore { is_only: core.members().len() == 1 },
            Some(_) => Self::Core { may_rotate: rotation::may_rotate(replica.view(), &node)? },
        })
    }
}

/// Ends a promotion, or a restore from a continuous copy. The databases must be closed. Returns what to tell the operator.
pub fn mark(home: &Home, copy: Option<&Repository>, keys: Keys) -> anyhow::Result<Vec<Message>> {
    // A promotion must work without the copy. The first start looks again.
    let fences = copy.and_then(|it| off_site::fence::all(it).ok()).unwrap_or_default();
    let (kind, highest) = (Kind::of(home)?, fences.iter().map(|it| it.rank).max().unwrap_or(0));
    install_keys(home, fences)?;
    let archive = open_archive(home, &home.load_secrets()?.site)?;
    wait_durable(&archive, Outbox::take_over(&archive, installed(home)?.1.federation_id())?)?;
    let mut lines = claim(home, highest, kind, keys)?;
    match kind {
        Kind::Lone => lines.push(message!(
            "Unplug the old machine. While it reaches no copy, it goes on disclosing between its own sites \
             without a time limit, and misses every revocation made here."
        )),
        Kind::EssentialCore { is_only: true } => lines.push(message!(
            "Unplug the old machine. It was the only core node, so its freshness limit stops its disclosures only \
             if it reaches no other node. With nodes that have not learnt of the recovery, it goes on and misses \
             every revocation made here."
        )),
        _ => {}
    }
    if kind == (Kind::EssentialCore { is_only: true }) {
        lines.push(recover_by_itself(home)?);
    } else if matches!(kind, Kind::EssentialCore { .. }) {
        lines.push(message!(
            "The core cannot certify without this node. Start it and run `tessera recovery survey`. Then stop it, run \
             `tessera recovery statement --restored --reason takeover --out /tmp/statement`, `tessera recovery decide \
             --out /tmp/decision /tmp/statement` and `tessera recovery begin /tmp/decision`, and start it again. Any \
             other core node must add its statement and begin the same decision."
        ));
    }
    Ok(lines)
}

fn recover_by_itself(home: &Home) -> anyhow::Result<Message> {
    PendingRecovery::default().write(home)?;
    Ok(message!(
        "This is the only core node. It recovers the core by itself once every other node has answered; \
         `tessera status` names those that it waits for."
    ))
}

/// Ends the restore of a core node's backup. The databases must be closed. Returns what to tell the operator.
pub(crate) fn regain_seat(home: &Home) -> anyhow::Result<Vec<Message>> {
    if Kind::of(home)? == (Kind::EssentialCore { is_only: true }) {
        return Ok(vec![recover_by_itself(home)?]);
    }
    Ok(vec![
        message!("This core node starts as a member. If the core still certifies, run `tessera promote` for it."),
        message!("Otherwise recover the core, beginning with `tessera recovery survey` on each restored core node."),
    ])
}

fn claim(home: &Home, highest: u64, kind: Kind, keys: Keys) -> anyhow::Result<Vec<Message>> {
    let replaces_keys = keys == Keys::Replace && matches!(kind, Kind::Member | Kind::Core { .. });
    let name = installed(home)?.0.join.name;
    Claim::renew(home, highest, |claim| {
        claim.keys = if replaces_keys { KeyState::Due } else { KeyState::Kept };
        (claim.fences, claim.needs_epoch) = (true, kind == Kind::Lone);
    })?;
    let mut lines = vec![message!(
        "Once started, this machine takes the node over, and the other machine stops when it learns of that. Never \
         start it as a trial."
    )];
    lines.push(match kind {
        _ if !replaces_keys => message!(
            "The node keeps its keys, so only the continuous copy can stop the other machine. Keep that machine off."
        ),
        Kind::Core { may_rotate: false } => keys::core_remedy(&name),
        _ => message!("The node replaces its keys by itself as soon as it reaches the core."),
    });
    if matches!(kind, Kind::Core { .. }) {
        lines.push(message!(
            "It works as a member until `tessera promote {name}` is run here and at the other core nodes."
        ));
    }
    Ok(lines)
}

/// The machine before this one may have replaced the keys and failed before its first snapshot.
fn install_keys(home: &Home, fences: Vec<Fence>) -> anyhow::Result<()> {
    let (own, genesis) = installed(home)?;
    let files = fences.into_iter().filter_map(|it| it.keys);
    rotation_file::install(home, (genesis.federation_id(), own.node_id()), files).map(drop)
}

/// Lets a replaced machine take the node back. It then counts as restored, because it lacks what the other one did.
pub fn reclaim(home: &Home, is_confirmed: bool) -> anyhow::Result<Vec<Message>> {
    home.check_owner()?;
    let (secrets, federation) = (home.load_secrets()?, installed(home)?.1.federation_id());
    ensure!(home.replaced().exists(), message!("this machine was not replaced, so there is nothing to reclaim"));
    ensure!(
        is_confirmed,
        message!(
            "nothing was changed. This machine lacks the reports and other records made on the other one. If that was \
             in real use, keep it. Otherwise stop it, and add --confirm"
        )
    );
    let (archive, kind) = (open_archive(home, &secrets.site)?, Kind::of(home)?);
    // The other machine may have got a seat, and signed. An essential node's could only come from a recovery, which
    // notices that by itself.
    if matches!(kind, Kind::Core { .. } | Kind::Member) {
        let vault = Vault::new(&secrets.site, federation, tessera_base::rng());
        for epoch in epochs::epochs_on_disk(home, federation)? {
            seat::forfeit_seat(&archive, &vault, epoch, "another machine has run as this node")?;
        }
    }
    off_site::record_rebuild(home)?;
    restrictions::mark_restored(home)?;
    let mut lines = claim(home, 0, kind, Keys::Replace)?;
    lines.push(message!("Start the node, and follow `tessera status`."));
    Ok(lines)
}
