//! Whether the journal of restrictions is safe in an off-site copy.

use super::state::Folder;
use crate::backup::journal::local;
use crate::member::Member;

/// Whether some copy has the whole journal.
pub fn is_copied(member: &Member) -> bool {
    let copied = member.config.off_site.iter().map(|it| Folder::of(&member.home, &it.name).load().journal_files).max();
    copied.is_some_and(|copied| local(&member.home).is_ok_and(|local| local.len() <= copied))
}
