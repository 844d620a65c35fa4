//! What a holder chooses for a de-identified image, and what it learns from making it.

/// The default retains the least.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Options {
    /// The best known values, which replace the image's. The birth date only gives the age. Empty means unknown.
    pub sex: Option<String>,
    pub birth_date: Option<String>,
    /// Keeps the makers' listed measurements (PS3.15 E.3.10).
    pub retain_safe_private: bool,
}

#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Findings {
    pub appearance: crate::screening::Appearance,
    /// The image's text is in no fixed place.
    pub is_capture: bool,
}
