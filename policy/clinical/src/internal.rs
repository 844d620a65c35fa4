//! What Tessera's other crates need of this one. It is no part of the public interface, and may change at any time.

pub use crate::consultation::report::gist::{Gist, Risk, gist, gist_of_text};
pub use crate::consultation::report::quote::label;
pub use crate::consultation::report::raised::is_raised_as_concluded;
pub use crate::follow_up::mentions::{Mention, Standing, mentions};
pub use crate::follow_up::notes::{Choice, Interval, Offer};
pub use crate::mapping::message_modality::with_modality;
pub use crate::mapping::study::may_be_scan_of;
pub use crate::mapping::usual::usual_item;
pub use crate::origin::{InstitutionName, NameUsage, arrived_live, outside_assessment, outside_institution};
pub use crate::precautions::conditions::{CONDITIONS, Conditions, Evidence, Form, Reply};
pub use crate::precautions::examination::{ContrastUse, Examination, names_contrast};
pub use crate::precautions::kidney::{Kidney, KidneyResult};
