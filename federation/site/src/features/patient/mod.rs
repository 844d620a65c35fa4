//! What patients receive.

pub mod film;
pub mod media;
