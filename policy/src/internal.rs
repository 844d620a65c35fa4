//! What the project's other crates need of this one. It is no part of the public interface, and may change at any time.

pub use crate::crosswalk::sole_study;
pub use crate::input::age::Age;
pub use crate::input::line_breaks::{unescape_line_breaks, unescape_non_hl7_line_breaks};
pub use crate::input::placeholder::{
    Signer, is_filler, is_missing_patient_id, is_placeholder, is_placeholder_date, is_placeholder_name,
    is_placeholder_number, is_placeholder_time, patient_name,
};
