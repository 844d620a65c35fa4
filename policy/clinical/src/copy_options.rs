//! What a holder chooses for a de-identified image, and what it learns from making it.

use std::collections::{BTreeMap, BTreeSet};

/// The default retains the least.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Options {
    /// The best known values, which replace the image's. The birth date only gives the age. Empty means unknown.
    pub sex: Option<String>,
    pub birth_date: Option<String>,
    /// The IDs of the [`Findings::texts`] that stay as they are written.
    pub approved_texts: BTreeSet<u64>,
    /// Keeps the makers' listed measurements (PS3.15 E.3.10).
    pub retain_safe_private: bool,
}

#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Findings {
    pub appearance: crate::screening::Appearance,
    /// The texts that stay only with approval, by IDs that hold for one project.
    pub texts: BTreeMap<u64, String>,
    /// Texts and dates that were replaced, and values that were emptied.
    pub removed_values: u32,
    /// Elements before the pixels that are outside the allow-list. A sequence counts once.
    pub dropped_elements: u32,
    /// The image's text is in no fixed place.
    pub is_capture: bool,
}
