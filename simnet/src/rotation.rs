//! Hospitals that change their signing keys, as `tessera rotate-keys` has it.
//!
//! The next keys are there before the ledger hears of them. When the certified ledger knows the node by them, its process gives way
//! to one that has them. From then on no command counts that the keys before sign: somebody may have stolen them
//! ([`crate::lying`]).
//!
//! Only the command key is used here: members sign no checkpoints, and connections have no keys in this world.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use tessera_consensus::kernel;
use tessera_consensus::kernel::rotation::NextKeys;
use tessera_consensus::keys::SigningKey;

use crate::driver::Driver;
use crate::founding::Identity;
use crate::matter::{About, OCCASIONAL};
use crate::mutation::Mutation;

/// A node's keys: their file, which neither a power cut nor an old copy of the ledger sets back. Clones are the same file.
#[derive(Clone, Default)]
pub struct KeyFile(Arc<Keys>);

#[derive(Default)]
struct Keys {
    /// How often they have changed.
    changes: AtomicU32,
    /// Whether the next ones are there already.
    has_next: AtomicBool,
}

/// Command, checkpoint and transport key after so many changes.
fn keys_after(changes: u32, founded: &Identity) -> [SigningKey; 3] {
    let seed = |which: u8| {
        let of = [&founded.checkpoint.seed()[..], &changes.to_be_bytes(), &[which]].concat();
        blake3::derive_key("tessera simnet: later keys of a node", &of)
    };
    [0, 1, 2].map(|which| SigningKey::from_seed(seed(which)))
}

/// With which a node signed its commands after so many changes.
pub fn command_key(changes: u32, founded: &Identity) -> SigningKey {
    if changes == 0 {
        return founded.command.clone();
    }
    let [command, ..] = keys_after(changes, founded);
    command
}

impl KeyFile {
    /// The node's operator asks for other keys, or gives that up.
    pub fn draw_next(&self, asks: bool) {
        self.0.has_next.store(asks, Ordering::Relaxed);
    }

    pub fn has_next(&self) -> bool {
        self.0.has_next.load(Ordering::Relaxed)
    }

    pub(crate) fn changes(&self) -> u32 {
        self.0.changes.load(Ordering::Relaxed)
    }

    /// The next ones take the place of the others.
    fn take_next(&self) {
        self.0.changes.fetch_add(1, Ordering::Relaxed);
        self.0.has_next.store(false, Ordering::Relaxed);
    }

    /// The node as its next process knows it.
    pub fn identity(&self, founded: &Identity, mutation: Option<Mutation>) -> Identity {
        let changes = if mutation == Some(Mutation::GoesOnWithOldKeys) { 0 } else { self.changes() };
        Identity { command: command_key(changes, founded), ..founded.clone() }
    }
}

impl Driver {
    /// Asks the ledger to know this node by its next keys, and gives way to a process with them when that is certified.
    pub fn change_keys(&mut self) {
        if !self.key_file.has_next() || self.has_ended.get() {
            return;
        }
        let (me, change) = (self.founding.identity(self.host), self.key_file.changes() + 1);
        let next = keys_after(change, me);
        let record = match kernel::node(self.replica.view(), &me.node) {
            Ok(Some(record)) => record,
            // It is not admitted yet.
            Ok(None) => return,
            Err(error) => return self.cannot(&error),
        };
        let certified = self.replica.certified_size();
        if record.keys.command == next[0].public() && record.keys_since().is_some_and(|since| certified.contains(since))
        {
            self.key_file.take_next();
            self.journal.event("keys changed", &[&self.host.bytes()]);
            return self.begin_anew(false);
        }
        let is_it = |about: &About| matches!(about, About::NextKeys { change: of, .. } if *of == change);
        if self.origin.matters().range(OCCASIONAL..).any(|(_, matter)| is_it(&matter.about)) {
            return;
        }
        let (federation, sealing) = (self.replica.federation(), me.join.join.keys.sealing);
        let public = NextKeys::sign(federation, &me.node, sealing, next.each_ref()).to_bytes();
        if let Some(services) = self.services() {
            services.submit_once(kernel::KIND_KEYS, public).err().inspect(|error| services.judge(error));
        } else if let Err(error) = self.origin.begin(About::NextKeys { change, public }) {
            self.cannot(&error);
        }
    }
}
