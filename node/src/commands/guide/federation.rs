//! The steps for rotating keys, growing the core and upgrading.

use tessera_api::membership::{NodeRole, Standing};
use tessera_consensus::kernel::gates::PROTOCOL_VERSION;
use tessera_member::backup::rotated_keys;
use tessera_site::message;

use super::State::{self, Manual, Open};
use super::{Facts, Step, quoted};

/// The smallest core that survives the loss of a node.
const CORE_MIN: usize = 3;

impl Facts {
    fn names(&self, role: NodeRole) -> Vec<String> {
        let active = self.members.members.iter().filter(|it| it.role == role && it.standing == Standing::Active);
        active.map(|it| quoted(&it.name)).collect()
    }

    fn core_step(&self) -> Step {
        let absent = self.status.peers.iter().filter(|it| it.role == NodeRole::Core && !it.connected);
        let absent = Vec::from_iter(absent.map(|it| format!("{} ({})", it.sites.join(", "), it.name)));
        State::required(absent.is_empty()).step("every core node must be running and connected", &absent)
    }

    pub(super) fn rotate_keys(&self) -> Vec<Step> {
        if self.members.members.len() == 1 {
            return vec![Manual.step(
                "no other node relies on a lone node's signing keys, so rotate them once it has joined a federation. To change the \
             key file that protects them, stop the node and run this. Keep the old file for older backups",
                &[self.command("protect-keys --key-file NEW_FILE"), self.backup_command()],
            )];
        }
        let name = quoted(&self.status.name);
        if self.status.role == NodeRole::Observer {
            let site = self.config.default_site();
            return vec![Manual.step(
                "a regulator gets new keys as a new node: download its monthly reports, have the core remove it, \
             and join from a new directory",
                &[
                    format!("tessera remove {name}"),
                    format!("tessera init --dir NEW_DIR --site {} --legal-name {}", site.id, quoted(&site.legal_name)),
                    "tessera join --dir NEW_DIR --observer INVITATION".into(),
                ],
            )];
        }
        let leave = match self.names(NodeRole::Core).len() {
            1 => format!(
                "tessera promote {} --instead-of {name}",
                self.names(NodeRole::Member).first().map_or("NODE", String::as_str)
            ),
            _ => self.command(&format!("demote {name}")),
        };
        let has_rotated = self.home.root().join(rotated_keys::FILE).exists();
        let mut steps = vec![self.core_step()];
        if self.status.role == NodeRole::Core {
            steps.push(State::required(false).step(
                "be outside the core. A core node leaves it with the core's approval; the only one needs a member \
             to take its place, which proposes that itself",
                &[leave],
            ));
        }
        steps.extend([
            Manual.step("rotate the keys; the node restarts by itself", &[self.command("rotate-keys")]),
            State::done_if(has_rotated && !rotated_keys::is_undeposited(&self.home)).step(
                "the backup directory must have the keys of the last rotation. Copy its file rotated-keys to any \
             backup disk that is kept offline",
                &[self.backup_command()],
            ),
            Manual.step("if this was a core node, return to the core", &[self.command(&format!("promote {name}"))]),
        ]);
        steps
    }

    pub(super) fn grow_core(&self) -> Vec<Step> {
        if self.members.members.len() == 1 {
            return vec![Open.step(
                "a lone node founds a federation with two other hospitals. Each sets its peer and core addresses \
             and writes a ticket, one founds, and each stops its node and joins",
                &[
                    self.command(&format!("ticket --role core --out {}.ticket", quoted(&self.status.name))),
                    "tessera found --name NAME --out genesis *.ticket".into(),
                    self.command("join genesis"),
                ],
            )];
        }
        let (size, candidates) = (self.names(NodeRole::Core).len(), self.names(NodeRole::Member));
        let (listens, promotions) = match self.status.role {
            NodeRole::Member => (
                State::required(self.config.core.listen.is_some()),
                vec![self.command(&format!("promote {}", quoted(&self.status.name)))],
            ),
            _ => (Manual, candidates.iter().map(|it| format!("tessera promote {it}")).collect()),
        };
        vec![
            self.core_step(),
            State::required(size + candidates.len() >= CORE_MIN).step(
                "the federation needs at least three hospitals' nodes; invite more if it has fewer",
                &[self.command("invite --out invitation")],
            ),
            listens.step(
                "every present and future core node needs a core address that the others can reach; restart after \
             setting it",
                &["[core]".into(), "listen = \"0.0.0.0:4500\"".into(), "announce = \"HOST:4500\"".into()],
            ),
            Manual.step("propose one promotion, on the node that is to enter the core", &promotions),
            Manual.step(
                "the present core nodes read the proposal and approve it",
                &["tessera members".into(), "tessera approve ID".into()],
            ),
            State::done_if(matches!(size, 4 | 7)).step(
                message!(
                    "repeat until the core has four or seven nodes; it has {size}. A core of two stops when either \
                     fails, and one of three tolerates no dishonest node"
                ),
                &[],
            ),
        ]
    }

    pub(super) fn upgrade(&self) -> Vec<Step> {
        let (active, running) = (self.members.protocol, self.members.known_protocol);
        let restore = |mode: &str| self.command(&format!("restore --from {} {mode}", self.backup_arguments()));
        let activations =
            Vec::from_iter((active + 1..=PROTOCOL_VERSION).map(|it| self.command(&format!("protocol {it}"))));
        vec![
            Manual.step(
                "with the new program, and before installing it, check that backup and drill the upgrade",
                &[restore("--verify"), restore("--drill --upgrade")],
            ),
            self.core_step(),
            Manual.step(
                "stop the node and back it up with the old program. Keep that program: the two are the way back, \
             which loses what the node stores afterwards",
                &[self.backup_command()],
            ),
            // Two releases may support the same protocol.
            if running < PROTOCOL_VERSION { Open } else { Manual }.step(
                "install the new program, start the node and check it. Upgrade one core node at a time",
                &[self.command("doctor")],
            ),
            State::done_if(activations.is_empty()).step(
                "when every node has worked well for some days, activate the new protocol. After that there is no \
             way back",
                &activations,
            ),
        ]
    }
}
