//! What the node's other crates need of this one. It is no part of the public interface, and may change at any time.

use tessera_api::compression::CompressionStatus;
use tessera_storage::pixels::internal::has_savings;

use crate::backup::compression;
pub use crate::backup::store::explain_refusal;
pub use crate::images::leftovers::{leftovers, remove_leftovers};
pub use crate::key_protection::{
    apply_at_start as protect_keys_at_start, finding as key_finding, open as open_key_file, request as request_key_file,
};
use crate::member::Member;
pub use crate::off_site::start_again::start_copies_again;
pub use crate::off_site::status::warnings_of as copy_warnings;
pub use crate::recovery::only_core::recover_only_core;
pub use crate::restorable::{Restorable, restorable};
pub use crate::restoration::choice::{Choice, abandon, has_all_images, recover, set_takeover};
pub use crate::restoration::survey::{SourceTimeout, Survey, backup_source, newest_intact};
pub use crate::standby::life::sign_of_life;
pub use crate::standby::promotion::survey as survey_for_promotion;

/// `None` while a large archive's packs are being counted after a start. The node's status must not wait for that.
pub fn compression_if_counted(member: &Member) -> anyhow::Result<Option<CompressionStatus>> {
    if !has_savings(member.archive.pixels()) {
        return Ok(None);
    }
    compression::status(member).map(Some)
}
