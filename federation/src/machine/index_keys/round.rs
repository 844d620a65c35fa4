//! One round of dealings for one year's key, and the sharing that results from it.

use std::collections::BTreeSet;

use rand::CryptoRng;
use serde::{Deserialize, Serialize};
use tessera_consensus::checkpoint::threshold as quorum;
use tessera_consensus::kernel::Rejection;
use tessera_consensus::kernel::custody::Custodians;
use tessera_consensus::keys::PublicKey;
use tessera_consensus::wire::encode;
use tessera_consensus::{FederationId, Hash, LedgerIndex, NodeId};

use crate::blind::{KeyShare, SealingKey, key_threshold};
use crate::machine::rejections::{ENDED_BEFORE, ID_TAKEN, NOT_YOURS};
use crate::wire::v3::{Commitment, Dealing, KeyDealingPublic, VERSION};

/// Nodes with their sealing keys, sorted.
pub type Holders = Vec<(NodeId, PublicKey)>;

fn position(holders: &[(NodeId, PublicKey)], node: &NodeId) -> Option<u8> {
    u8::try_from(holders.iter().position(|(holder, _)| holder == node)?).ok()
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Dealt {
    id: Hash,
    /// The position among the round's dealers.
    dealer: u8,
    dealing: Dealing,
    /// Whether each holder found its share valid.
    verdicts: Vec<Option<bool>>,
}

/// A holder's report of an invalid share. One of the two is dishonest, and the ledger cannot tell which.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Complaint {
    holder: NodeId,
    dealer: NodeId,
}

impl Dealt {
    fn has_complaint(&self) -> bool {
        self.verdicts.contains(&Some(false))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    federation: FederationId,
    pub year: u16,
    holders: Holders,
    /// The sharing that this round replaces. Its holders are the dealers; for a new key, the new holders are.
    previous: Option<(Holders, Commitment)>,
    /// The complaints that have caused a repair since the holders last changed.
    complaints: BTreeSet<Complaint>,
    /// The holders that this round repairs.
    claimants: BTreeSet<NodeId>,
    /// In ledger order, one for each dealer at most.
    dealings: Vec<Dealt>,
}

impl Round {
    pub(super) fn new(federation: FederationId, year: u16, holders: Holders, previous: Option<&Sharing>) -> Self {
        let (mut complaints, mut claimants) = (BTreeSet::new(), BTreeSet::new());
        if let Some(old) = previous.map(|it| &it.round).filter(|old| old.holders == holders) {
            complaints.clone_from(&old.complaints);
            for dealt in &old.dealings {
                for ((holder, _), _) in holders.iter().zip(&dealt.verdicts).filter(|(_, it)| **it == Some(false)) {
                    complaints.insert(Complaint { holder: *holder, dealer: old.author(dealt) });
                    claimants.insert(*holder);
                }
            }
        }
        let previous = previous.map(|it| (it.round.holders.clone(), it.commitment.clone()));
        Self { federation, year, holders, previous, complaints, claimants, dealings: Vec::new() }
    }

    pub fn id(&self) -> Hash {
        let terms = (self.federation, self.year, &self.holders, &self.previous, &self.complaints, &self.claimants);
        Hash::blake3(&[b"tessera/v3/key-round\0", &encode(&terms)])
    }

    pub fn holders(&self) -> &Holders {
        &self.holders
    }

    fn context(&self, dealer: u8) -> Vec<u8> {
        encode(&(self.id(), dealer))
    }

    fn dealers(&self) -> &Holders {
        self.previous.as_ref().map_or(&self.holders, |(holders, _)| holders)
    }

    fn author(&self, dealt: &Dealt) -> NodeId {
        self.dealers()[usize::from(dealt.dealer)].0
    }

    /// The node's position among the dealers, if it has yet to deal.
    fn turn_of(&self, node: &NodeId) -> Result<u8, Rejection> {
        let dealer = position(self.dealers(), node).ok_or(NOT_YOURS)?;
        if self.dealings.iter().any(|it| it.dealer == dealer) { Err(ID_TAKEN) } else { Ok(dealer) }
    }

    /// The dealing that a node owes, if any. A resharing needs its `share` of the key.
    pub fn deal(&self, node: &NodeId, share: Option<&KeyShare>, rng: &mut dyn CryptoRng) -> Option<KeyDealingPublic> {
        if share.map(KeyShare::commitment) != self.previous.as_ref().map(|(_, commitment)| commitment) {
            return None;
        }
        let keys: Vec<PublicKey> = self.holders.iter().map(|(_, key)| *key).collect();
        let dealing = Dealing::deal(share, &keys, &self.context(self.turn_of(node).ok()?), rng)?;
        Some(KeyDealingPublic { version: VERSION, year: self.year, round: self.id(), dealing })
    }

    /// Checks a holder's shares in the dealings that it has not judged yet.
    pub fn judge(&self, node: &NodeId, sealing: &SealingKey) -> Vec<(Hash, bool)> {
        let Some(own) = position(&self.holders, node) else { return Vec::new() };
        let new = self.dealings.iter().filter(|it| it.verdicts[usize::from(own)].is_none());
        new.map(|it| (it.id, it.dealing.open(own, sealing, &self.context(it.dealer)).is_some())).collect()
    }

    /// Whether a holder has reported an invalid share.
    pub fn has_complaint(&self) -> bool {
        self.dealings.iter().any(Dealt::has_complaint)
    }

    pub(super) fn add(&mut self, node: &NodeId, public: KeyDealingPublic) -> Result<(), Rejection> {
        if public.round != self.id() {
            return Err(ENDED_BEFORE);
        }
        let (dealer, id) = (self.turn_of(node)?, Hash::blake3(&[b"tessera/v3/key-dealing\0", &encode(&public)]));
        let (dealing, count) = (public.dealing, self.holders.len());
        let is_own_share =
            self.previous.as_ref().is_none_or(|(_, old)| old.public_share(dealer) == dealing.commitment.public_key());
        if !is_own_share || !dealing.is_well_formed(count, &self.context(dealer)) {
            return Err(Rejection::MALFORMED);
        }
        self.dealings.push(Dealt { id, dealer, dealing, verdicts: vec![None; count] });
        Ok(())
    }

    /// Records a holder's first verdict on each dealing. Returns whether any was new.
    pub(super) fn record(&mut self, node: &NodeId, verdicts: &[(Hash, bool)]) -> bool {
        let Some(own) = position(&self.holders, node).map(usize::from) else { return false };
        let mut has_changed = false;
        for dealt in self.dealings.iter_mut().filter(|it| it.verdicts[own].is_none()) {
            dealt.verdicts[own] = verdicts.iter().find(|(id, _)| *id == dealt.id).map(|(_, is_valid)| *is_valid);
            has_changed |= dealt.verdicts[own].is_some();
        }
        has_changed
    }

    /// The holders that have confirmed every dealing.
    fn confirmed(&self) -> Vec<NodeId> {
        let has_all = |at: &usize| self.dealings.iter().all(|it| it.verdicts[*at] == Some(true));
        (0..self.holders.len()).filter(has_all).map(|at| self.holders[at].0).collect()
    }

    /// Fewer holders than the threshold are dishonest, so one that is in dispute with that many is itself dishonest.
    fn is_credible(&self, node: NodeId) -> bool {
        let accuses = |holder: NodeId, dealer: NodeId| self.complaints.contains(&Complaint { holder, dealer });
        let opponents = self.holders.iter().filter(|(other, _)| accuses(node, *other) || accuses(*other, node));
        opponents.count() < key_threshold(self.holders.len())
    }

    /// A quorum suffices if it includes the dealers' credible accusers. A repair without a credible claimant needs every
    /// holder. So each repair adds a complaint or is the last, and a liar cannot cause repairs without end.
    fn is_confirmed(&self) -> bool {
        let confirmed = self.confirmed();
        let is_unfounded = !self.claimants.is_empty() && !self.claimants.iter().any(|it| self.is_credible(*it));
        let needed = if is_unfounded { self.holders.len() } else { quorum(self.holders.len()) };
        let has_dealt = |dealer: NodeId| self.dealings.iter().any(|it| self.author(it) == dealer);
        let mut standing = self.complaints.iter().filter(|it| has_dealt(it.dealer) && self.is_credible(it.holder));
        confirmed.len() >= needed && standing.all(|it| confirmed.contains(&it.holder))
    }

    /// The sharing from the earliest dealings that one and the same quorum has confirmed.
    pub(super) fn result(&self, created: LedgerIndex) -> Option<Sharing> {
        let dealings = self.previous.as_ref().map_or(key_threshold(self.holders.len()), |(_, old)| old.threshold());
        let subsets = (0..1_u32 << self.dealings.len()).filter(|bits| bits.count_ones() as usize == dealings);
        subsets.map(|bits| self.with_only(bits)).filter(Self::is_confirmed).find_map(|round| {
            let parts: Vec<_> = round.dealings.iter().map(|it| (it.dealer, &it.dealing.commitment)).collect();
            let commitment = Commitment::combine(&parts)?;
            Some(Sharing { created, commitment, round })
        })
    }

    fn with_only(&self, bits: u32) -> Self {
        let chosen = self.dealings.iter().enumerate().filter(|(at, _)| bits & (1 << *at) != 0);
        let dealings = chosen.map(|(_, dealt)| dealt.clone()).collect();
        Self {
            federation: self.federation,
            year: self.year,
            holders: self.holders.clone(),
            previous: self.previous.clone(),
            complaints: self.complaints.clone(),
            claimants: self.claimants.clone(),
            dealings,
        }
    }
}

/// How a year's key is held now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharing {
    /// The entry that first installed the key. Until it is certified, a recovery can replace the key.
    pub created: LedgerIndex,
    pub commitment: Commitment,
    /// With only the dealings that count.
    pub round: Round,
}

impl Sharing {
    /// A node's share; `None` if it is no holder, or was dealt an invalid one.
    pub fn open(&self, node: &NodeId, sealing: &SealingKey) -> Option<KeyShare> {
        let own = position(&self.round.holders, node)?;
        let open = |it: &Dealt| Some((it.dealer, it.dealing.open(own, sealing, &self.round.context(it.dealer))?));
        KeyShare::combine(&self.round.dealings.iter().map(open).collect::<Option<Vec<_>>>()?)
    }

    pub fn custodians(&self) -> Custodians {
        Custodians { nodes: self.round.confirmed(), needed: self.commitment.threshold() }
    }
}
