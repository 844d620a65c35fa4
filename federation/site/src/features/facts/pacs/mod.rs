//! Which PACS this node harvests, and whether it still confirms a study.

mod confirm;
mod settings;

pub use confirm::UNCONFIRMED_MARK;
pub(crate) use confirm::{Confirmation, confirm, is_confirmed, is_followed};
pub use settings::Settings;
pub(crate) use settings::{HARVESTS_MAX, HOUR_MS, confirm_hours, harvest_key, site_of_pacs};
