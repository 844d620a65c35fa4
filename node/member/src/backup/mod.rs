//! Online, incremental backups of a node's directory.
//!
//! A backup is a [`snapshot`]: a list of files, each made of chunks that the [`repository`] stores once. [`source`]
//! finds a consistent set of files, [`create`] copies what is new, and [`restore`] and [`drill`] read it back.
//! [`compression`] converts image packs, in step with the backups and copies that carry them.

pub mod compression;
pub mod create;
pub(crate) mod download;
pub mod drill;
pub mod growth;
pub mod jobs;
pub mod journal;
pub mod keys;
pub mod manifest;
pub(crate) mod packs;
mod pruning;
pub mod report;
pub mod repository;
pub mod restore;
pub mod rotated_keys;
pub mod schedule;
pub mod snapshot;
pub mod source;
pub mod store;
pub(crate) mod target;
#[cfg(test)]
mod tests;
pub mod upgrade;
