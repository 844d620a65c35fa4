//! Items for Tessera's other crates. They are no part of the API, and may change at any time.

pub use crate::screening_versions::{ScreeningLimit, ScreeningVersion, ScreeningVersions, ScreeningVersionsApi};
