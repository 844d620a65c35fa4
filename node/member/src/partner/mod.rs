//! A partner hospital as the store of this node's off-site copy. [`crate::hosting`] is the partner's side.

mod identity;
mod store;

pub use store::PartnerStore;
