//! A case's log: its state, its storage, and all that one write of it causes. Every service builds on it.

mod active;
pub(super) mod annotations;
pub(super) mod authenticity;
pub(super) mod backlog;
pub(super) mod book;
pub(super) mod diagnosis;
pub(super) mod handover;
pub(super) mod key_images;
pub(super) mod notes;
mod outline;
pub(super) mod party_view;
pub(super) mod remarks;
mod siblings;
pub(super) mod state;
mod stored;
mod unread;
mod uses;
pub(super) mod writer;
