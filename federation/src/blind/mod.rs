//! The blind index (DESIGN section 6): from a patient's identifier and a year to the key by which records are found
//! and read, without anybody holding a list of patients.
//!
//! - [`oprf`]: RFC 9497 in verifiable mode. A site blinds, a core node evaluates, the site checks the proof.
//! - [`sharing`], [`combiner`]: the same with a key that is shared among the core.
//! - [`key`]: what is derived from the result: tags of the presence chain and of each site's chains, and sealing.
//! - [`envelope`]: sealing to a node's key (HPKE): statistics to regulators, shares of the key to core nodes.
//! - [`allowance`]: how many identifiers a node may have evaluated in a day under each yearly key.
//! - [`budget`]: the founding's formula, and one count over all years.
//!
//! Invariants: keys are zeroed when dropped and never printed; randomness comes in; a key is used only after its
//! proof was checked against the federation's public key.

pub mod allowance;
pub mod budget;
pub mod combiner;
pub mod envelope;
pub mod key;
pub mod oprf;
pub mod sharing;
mod study_key;

pub use allowance::{Allowance, Evaluated, Pool, Priority, Spent};
pub use budget::{Budget, BudgetUse, OverBudget};
pub use combiner::Combiner;
pub use envelope::{EnvelopeError, SealingKey, open_sealed, seal_to};
pub use key::{Binding, Chain, IdentifierKey, OpenError, Part};
pub use oprf::{BlindError, Blinding, Evaluator, KeyAsk, OprfKeys, OwnShare, YearSeeds, asks, blind, found_oprf};
pub use sharing::{KeyShare, key_threshold};
pub use study_key::StudyKey;
