//! The domain's part of a federation's founding: parameters of the blind index, the founding year, the first rule
//! base, the freshness limit. It travels inside [`tessera_consensus::wire::v1::Genesis`], whose hash covers it.
//! Not for the membership, which founds the ledger itself.

use serde::{Deserialize, Serialize};
use tessera_consensus::{Hash, NodeId};

use super::blind::OprfSuite;
use super::check_version;
use super::sealing::HpkeSealed;
use crate::wire::{DecodeError, Format};

/// Default of [`DomainGenesis::freshness_limit_ms`].
pub const FRESHNESS_LIMIT_MS: u64 = 600_000;
/// A Julian year.
pub const YEAR_MS: u64 = 31_557_600_000;
/// Default of [`DomainGenesis::records_kept_ms`]: 30 years, for which an inpatient's records must be kept.
pub const RECORDS_KEPT_MS: u64 = 30 * YEAR_MS;
/// Shares of the key: one for each core node at most.
const SHARES_MAX: usize = 16;
/// Years for which a founding makes keys of the index, from its own year on.
pub const INDEX_YEARS: usize = 32;
/// Bytes of a rule base's name.
const NAME_BYTES_MAX: usize = 128;

/// How many elements a node may have evaluated in a day, so that nobody tests identities in bulk (P7). Public.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OprfBudget {
    /// What every node has.
    pub elements_per_day: u32,
    /// What each study that the node registers in a day adds.
    pub elements_per_registration: u32,
    /// What registrations add in a day at most: nobody can tell a real study from an empty one.
    pub earned_elements_max: u32,
}

impl Default for OprfBudget {
    fn default() -> Self {
        Self { elements_per_day: 2_000, elements_per_registration: 3, earned_elements_max: 6_000 }
    }
}

/// The blind index's function and how it is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OprfParameters {
    pub suite: OprfSuite,
    /// 1: each core node holds the keys whole. 2: the genesis has no keys, and the core generates them in shares.
    pub threshold: u8,
    /// What proofs are checked against: the key of the founding year, and those of the years after it. They are
    /// independent of one another, so that a year's can be destroyed when its records have expired.
    pub public_keys: Vec<[u8; 32]>,
    pub budget: OprfBudget,
}

impl OprfParameters {
    /// For a federation whose core generates all its keys jointly.
    pub const fn shared(budget: OprfBudget) -> Self {
        Self { suite: OprfSuite::Ristretto255Sha512, threshold: 2, public_keys: Vec::new(), budget }
    }
}

/// A core node's shares of the keys, 32 bytes a year in the order of [`OprfParameters::public_keys`], sealed to its
/// sealing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OprfShare {
    pub node: NodeId,
    pub share: HpkeSealed,
}

/// The rule base that is in force at the founding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleBaseReference {
    /// At most 128 bytes, for people.
    pub name: String,
    pub hash: Hash,
}

/// The domain's founding parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainGenesis {
    pub version: u8,
    pub oprf: OprfParameters,
    /// Sorted by node, none twice.
    pub oprf_shares: Vec<OprfShare>,
    /// The first year for which there are identifier keys; a whole history asks from here.
    pub founding_year: u16,
    pub rule_base: Option<RuleBaseReference>,
    /// How old the newest certified checkpoint may be for an ordinary decision.
    pub freshness_limit_ms: u64,
    /// How long what is registered of examinations can be read. Then it is erased everywhere.
    pub records_kept_ms: u64,
}

impl DomainGenesis {
    /// Whether the founder made index keys.
    pub fn has_keys(&self) -> bool {
        self.oprf != OprfParameters::shared(self.oprf.budget) || !self.oprf_shares.is_empty()
    }

    /// The public key of the index for a year.
    pub fn index_key(&self, year: u16) -> Option<&[u8; 32]> {
        self.oprf.public_keys.get(usize::from(year.checked_sub(self.founding_year)?))
    }
}

impl Format for DomainGenesis {
    const WHAT: &'static str = "domain genesis";
    const BYTES_MAX: usize = 64 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        if self.has_keys() && self.oprf.threshold != 1 {
            return Self::invalid("a threshold above 1 needs a newer version of this program");
        }
        if self.has_keys() && self.oprf.public_keys.len() != INDEX_YEARS {
            return Self::invalid("there must be index keys for 32 years");
        }
        if self.has_keys() && !(1..=SHARES_MAX).contains(&self.oprf_shares.len()) {
            return Self::invalid("there must be 1 to 16 shares of the index key");
        }
        if !self.oprf_shares.is_sorted_by(|a, b| a.node < b.node) {
            return Self::invalid("shares must be sorted by node and unique");
        }
        self.oprf_shares.iter().try_for_each(|share| share.share.validate())?;
        if !(2000..=9999).contains(&self.founding_year) {
            return Self::invalid("the founding year must have four digits and be 2000 or later");
        }
        if self.freshness_limit_ms == 0 {
            return Self::invalid("the freshness limit must be above zero");
        }
        if self.records_kept_ms < self.freshness_limit_ms {
            return Self::invalid("records must be kept for longer than the freshness limit");
        }
        match &self.rule_base {
            Some(rules) if rules.name.len() > NAME_BYTES_MAX => {
                Self::invalid("a rule base name must have at most 128 bytes")
            }
            _ => Ok(()),
        }
    }
}
