//! A second machine whose [restore](crate::restoration) from the continuous copy finishes only at its promotion.
//!
//! The two machines exchange small objects in the copy. The commands and the standby's process share files in its
//! [`Folder`], so that a request survives a kill and no socket answers as if the node were there.

pub mod drill;
mod folder;
mod follower;
mod last_written;
pub(crate) mod life;
mod mailbox;
pub mod promotion;
mod watch;

pub use self::folder::{Folder, Settings};
pub use self::follower::Follower;
pub use self::watch::{Watch, write_metrics};

/// The code of a finding that would keep the promoted node, or a part of it, from working.
pub const UNREADY: &str = "standby.unready";
