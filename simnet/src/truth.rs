//! What is true of consents, seen from outside every node: who agreed to what, since when it is certified, when it was
//! taken back; and of hospitals, who lies, has forgotten something or was removed.
//!
//! Nodes never see this. Not here: what is judged by it, which is with the promises ([`crate::oracle`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use tessera_consensus::clock::CLOCK_SKEW_MS_MAX;
use tessera_consensus::kernel::membership::changed_at;
use tessera_consensus::kernel::{self, Outcome, Standing};
use tessera_consensus::replica::{Replica, ReplicaError};
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{LedgerIndex, LedgerSize, NodeId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{CONSENT, ConsentPublic, REVOCATION, RevocationPublic};
use tessera_policy::ConsentId;

use crate::clock::true_time;
use crate::journal::Journal;
use crate::network::Host;
use crate::runtime::lock;

/// The core's clocks may stand apart from each other, and the holder's from theirs.
const SKEW_MS: u64 = 2 * CLOCK_SKEW_MS_MAX;
/// A frame that was with the transport when the time was over, and the pace at which sessions look at the clock.
pub(crate) const HANDED_OVER_MS: u64 = 1_500;

/// Whose images may be shown to whom.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Door {
    pub patient: u16,
    pub holder: Host,
    pub requester: Host,
}

impl Door {
    /// A denial speaks of every holder's images.
    fn concerns(self, other: Self) -> bool {
        (self.patient, self.requester) == (other.patient, other.requester)
    }
}

#[derive(Clone, Debug)]
struct Word {
    /// What it opens, or closes when it is a denial: then any holder's.
    door: Door,
    denies: bool,
    until: UnixMillis,
    /// True time at which the patient told the holder itself that it is over.
    told_holder: Option<UnixMillis>,
}

#[derive(Clone, Copy)]
struct Placed {
    at: LedgerIndex,
    revoked: Option<LedgerIndex>,
}

impl Placed {
    /// Whether a ledger of this size has it in force.
    fn holds_in(self, size: LedgerSize) -> bool {
        size.contains(self.at) && !self.revoked.is_some_and(|revoked| size.contains(revoked))
    }
}

/// A hospital that the core's operators suspend or remove.
struct Outside {
    node: NodeId,
    standing: Standing,
    /// Which change of the membership was the newest when that was certified, and the true time then.
    since: Option<(LedgerIndex, UnixMillis)>,
}

#[derive(Default)]
struct Known {
    words: BTreeMap<ConsentId, Word>,
    /// True times at which consents, and their revocations, were certified.
    certified: BTreeMap<ConsentId, UnixMillis>,
    revoked: BTreeMap<ConsentId, UnixMillis>,
    /// Their places in the ledger.
    placed: BTreeMap<ConsentId, Placed>,
    /// Holders that sent wrong bytes in this run.
    liars: BTreeSet<Host>,
    /// Core nodes that lied about the ledger.
    forgers: BTreeSet<Host>,
    /// Hospitals whose keys change: others may know them by the ones before for a while.
    renewed: BTreeSet<Host>,
    /// Those whose machine was put back from an old copy.
    forgetful: BTreeSet<Host>,
    /// Those that are suspended, until they are resumed, or removed.
    outside: BTreeMap<Host, Outside>,
    /// The ledger was read up to here.
    read: LedgerSize,
    /// Who goes on with whom, on knowledge how old.
    contracts: Vec<(Vec<Host>, u64)>,
}

/// Clones see the same.
#[derive(Clone)]
pub struct Truth {
    known: Arc<Mutex<Known>>,
    pub(crate) journal: Journal,
    limit_ms: u64,
}

/// Why a door is closed.
#[derive(Clone, Copy)]
pub(crate) enum Closed {
    /// The patient denied it or took it back.
    ByPatient(&'static str),
    Otherwise(&'static str),
}

impl Truth {
    pub fn new(journal: Journal, limit_ms: u64) -> Self {
        Self { known: Arc::default(), journal, limit_ms }
    }

    /// The patient agreed, with a slip of the holder.
    pub fn agreed(&self, consent: ConsentId, door: Door, until: UnixMillis) {
        self.note(consent, door, false, until);
    }

    /// The patient denies it, at a hospital that could not revoke.
    pub fn denied(&self, denial: ConsentId, door: Door) {
        self.note(denial, door, true, UnixMillis(u64::MAX / 2));
    }

    /// A denial that ends with the grant whose terms it copies.
    pub(crate) fn denied_until(&self, denial: ConsentId, door: Door, until: UnixMillis) {
        self.note(denial, door, true, until);
    }

    fn note(&self, consent: ConsentId, door: Door, denies: bool, until: UnixMillis) {
        let word = Word { door, denies, until, told_holder: None };
        lock(&self.known).words.entry(consent).or_insert(word);
    }

    /// The patient took it back at this hospital, which has answered.
    pub fn taken_back(&self, consent: ConsentId, at: Host) {
        let mut known = lock(&self.known);
        if let Some(word) = known.words.get_mut(&consent).filter(|word| word.door.holder == at) {
            word.told_holder.get_or_insert(true_time());
        }
    }

    /// A certificate covers the ledger up to `size`, for the first time or not.
    pub fn certified(&self, replica: &Replica, size: LedgerSize) -> Result<(), ReplicaError> {
        let from = lock(&self.known).read;
        for index in (from.0..size.0).map(LedgerIndex) {
            let entry = replica.entry(index)?.ok_or(ReplicaError::Corrupt { what: "ledger" })?;
            let body = Leaf::from_bytes(&entry.leaf)?.command.body;
            // What lost its place comes again under another one, and counts from there.
            let placed = replica.placed(&body.stream, body.sequence)?;
            if !placed.is_some_and(|placed| placed.index == index && placed.outcome == Outcome::Applied) {
                continue;
            }
            let mut known = lock(&self.known);
            match body.kind {
                CONSENT => {
                    let consent = ConsentPublic::from_bytes(&body.public)?.consent;
                    known.certified.entry(consent).or_insert_with(true_time);
                    known.placed.entry(consent).or_insert(Placed { at: index, revoked: None });
                }
                REVOCATION => {
                    let consent = RevocationPublic::from_bytes(&body.public)?.consent;
                    known.revoked.entry(consent).or_insert_with(true_time);
                    if let Some(placed) = known.placed.get_mut(&consent) {
                        placed.revoked.get_or_insert(index);
                    }
                }
                _ => {}
            }
        }
        let mut known = lock(&self.known);
        known.read = known.read.max(size);
        for outside in known.outside.values_mut().filter(|outside| outside.since.is_none()) {
            let record = kernel::node(replica.view(), &outside.node)?;
            if record.is_some_and(|record| record.standing == outside.standing) {
                let changed = changed_at(replica.view())?.filter(|at| size.contains(*at));
                outside.since = changed.map(|at| (at, true_time()));
            }
        }
        Ok(())
    }

    /// The core's operators suspend it or remove it; `false`: they have before.
    pub fn puts_out(&self, host: Host, node: NodeId, standing: Standing) -> bool {
        let mut known = lock(&self.known);
        let is_new = !known.outside.contains_key(&host);
        if is_new {
            known.outside.insert(host, Outside { node, standing, since: None });
        }
        is_new
    }

    /// A ledger in which the membership changed last at `changed` knows these as suspended or removed, and no others. Who was
    /// suspended before that and is none of them is resumed: core nodes go by it before it is certified.
    pub fn shuts_out(&self, strangers: &BTreeSet<Host>, changed: Option<LedgerIndex>) {
        lock(&self.known).outside.retain(|host, outside| {
            let is_later = outside.since.is_some_and(|(at, _)| changed > Some(at));
            let is_resumed = is_later && !strangers.contains(host);
            if is_resumed {
                self.journal.event("member resumed", &[&host.bytes()]);
            }
            !is_resumed
        });
    }

    /// Whether it is removed, certified or not.
    pub fn is_expelled(&self, host: Host) -> bool {
        lock(&self.known).outside.get(&host).is_some_and(|outside| outside.standing == Standing::Removed)
    }

    /// Whether it is certified that this hospital is suspended.
    pub fn is_suspended(&self, host: Host) -> bool {
        let is_it = |outside: &Outside| outside.standing == Standing::Suspended && outside.since.is_some();
        lock(&self.known).outside.get(&host).is_some_and(is_it)
    }

    /// Why nothing may go through this door now; `None`: it may. `grace_ms` is what a holder has to hear of a change.
    pub(crate) fn closed(&self, door: Door, grace_ms: u64) -> Option<Closed> {
        let (known, now) = (lock(&self.known), true_time());
        let past = |since: Option<&UnixMillis>, grace_ms: u64| since.is_some_and(|since| now.since(*since) > grace_ms);
        let denies = |(id, word): (&ConsentId, &Word)| {
            let revoked = known.revoked.contains_key(id) || now.plus_ms(SKEW_MS) > word.until;
            word.denies && word.door.concerns(door) && past(known.certified.get(id), grace_ms) && !revoked
        };
        if known.words.iter().any(denies) {
            return Some(Closed::ByPatient("the patient denied it"));
        }
        let outside = known.outside.get(&door.requester).and_then(|outside| outside.since.as_ref());
        if past(outside.map(|(_, since)| since), grace_ms) {
            return Some(Closed::Otherwise("that hospital was suspended or removed"));
        }
        let mut closed = Closed::Otherwise("the patient never agreed to it");
        for (id, word) in known.words.iter().filter(|(_, word)| !word.denies && word.door == door) {
            closed = if !known.certified.contains_key(id) {
                Closed::Otherwise("the consent is not certified")
            } else if now > word.until.plus_ms(SKEW_MS) {
                Closed::Otherwise("the consent has ended")
            } else if past(word.told_holder.as_ref(), HANDED_OVER_MS) {
                Closed::ByPatient("the patient took it back right here")
            } else if past(known.revoked.get(id), grace_ms) {
                Closed::ByPatient("the patient took it back")
            } else {
                return None;
            };
        }
        Some(closed)
    }

    /// A holder that sends wrong bytes from now on.
    pub fn lies(&self, host: Host) {
        lock(&self.known).liars.insert(host);
    }

    pub fn lied(&self, host: Host) -> bool {
        lock(&self.known).liars.contains(&host)
    }

    /// A hospital that has other keys soon.
    pub fn renews(&self, host: Host) {
        lock(&self.known).renewed.insert(host);
    }

    pub fn has_renewed(&self, host: Host) -> bool {
        lock(&self.known).renewed.contains(&host)
    }

    /// A core node that lies about the ledger from now on.
    pub fn forges(&self, host: Host) {
        lock(&self.known).forgers.insert(host);
    }

    pub fn forgers(&self) -> BTreeSet<Host> {
        lock(&self.known).forgers.clone()
    }

    /// A hospital's machine is an old copy now: codes and words of patients may be missing there.
    pub fn put_back(&self, host: Host) {
        let mut known = lock(&self.known);
        known.forgetful.insert(host);
        known.words.values_mut().filter(|word| word.door.holder == host).for_each(|word| word.told_holder = None);
    }

    /// Whether a hospital may have forgotten what it handed out or received.
    pub fn has_forgotten(&self, host: Host) -> bool {
        lock(&self.known).forgetful.contains(&host)
    }

    /// Whether the patient has denied it, certified or not.
    pub fn is_denied(&self, door: Door) -> bool {
        lock(&self.known).words.values().any(|word| word.denies && word.door.concerns(door))
    }

    /// Whether no consent but this one was ever given for this door.
    pub fn is_only(&self, door: Door, consent: &ConsentId) -> bool {
        let known = lock(&self.known);
        !known.words.iter().any(|(id, word)| !word.denies && word.door == door && id != consent)
    }

    /// Whether a ledger of this size says by itself that the door is closed.
    pub fn is_closed_in(&self, door: Door, size: LedgerSize) -> bool {
        let known = lock(&self.known);
        let holds = |id: &ConsentId| known.placed.get(id).is_some_and(|placed| placed.holds_in(size));
        let denied = known.words.iter().any(|(id, word)| word.denies && word.door.concerns(door) && holds(id));
        denied || !known.words.iter().any(|(id, word)| !word.denies && word.door == door && holds(id))
    }

    /// Whether a ledger of this size has a denial for the requester, or a revoked grant and no later one.
    pub(crate) fn is_withdrawn_in(&self, door: Door, size: LedgerSize) -> bool {
        let known = lock(&self.known);
        let placed = |denies: bool| {
            let words = known.words.iter().filter(move |(_, word)| word.denies == denies && word.door.concerns(door));
            words.filter_map(|(id, _)| known.placed.get(id))
        };
        let last_revoked = placed(false).filter_map(|grant| grant.revoked).filter(|at| size.contains(*at)).max();
        placed(true).any(|denial| denial.holds_in(size))
            || last_revoked.is_some_and(|at| !placed(false).any(|grant| grant.at > at && grant.holds_in(size)))
    }

    /// Whether a holder that knows everything would open the door.
    pub fn is_open(&self, door: Door) -> bool {
        self.closed(door, 0).is_none()
    }

    /// All of these signed a contract.
    pub fn agreed_on(&self, parties: Vec<Host>, stale_ms: u64) {
        lock(&self.known).contracts.push((parties, stale_ms));
    }

    /// For so long may a holder not know of a change.
    pub(crate) fn grace_ms(&self, door: Door) -> u64 {
        let known = lock(&self.known);
        let both = |parties: &[Host]| parties.contains(&door.holder) && parties.contains(&door.requester);
        let agreed = known.contracts.iter().filter(|(parties, _)| both(parties)).map(|(_, stale_ms)| *stale_ms);
        agreed.fold(self.limit_ms, u64::max) + SKEW_MS + HANDED_OVER_MS
    }
}
