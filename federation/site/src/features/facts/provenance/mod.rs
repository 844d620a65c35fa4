//! For whom working copies were fetched, what derived records rest on, and why a holder refuses or recalls a study.

mod error;
mod fetchers;
mod ground;
mod wire;

pub use error::{BlockingDenial, DisclosureError};
pub(crate) use fetchers::{COPY_SIBLINGS, EvictedCopy, Fetcher, Fetchers};
pub use ground::{Derived, Ground, Permission};
pub use wire::{Cause, Label, Position, Recall};
