//! The messages of the typed errors of the crates below this one.

use std::fmt::Display;

use tessera_clinical::LineError;
use tessera_consensus::clock::ClockError;
use tessera_federation::history::{AuthorFault, Cause, Unread};
use tessera_federation::retrieve::Failure;
use tessera_policy::{
    Defect, IDENTIFIER_VALUE_CHARS_MAX, ISSUER_CHARS_MAX, IdentifierError, IdentifierKind, NumberFault, UnlinkedReason,
};
use tessera_storage::engine::EngineError;
use tessera_storage::pixels::StoreError;

use super::Message;

pub trait Coded: Display {
    /// What it displays, with the code and parameters.
    fn coded(&self) -> Message;
}

/// Maps variants to entries of the catalogue. A variant without parameters needs no line.
macro_rules! coded {
    ($($type:ty { $($variant:pat => $code:literal($($parameter:expr),+),)+ })+) => {$(
        impl Coded for $type {
            fn coded(&self) -> Message {
                match self {
                    $($variant => Message::entry($code, &[$(&$parameter),+]),)+
                    _ => Message::of(self),
                }
            }
        }
    )+};
}

coded! {
    AuthorFault {
        Self::ForeignSite(site) => "access.written_on_behalf_which"(site),
        Self::Contradiction(what) => "access.sealed_does_not_match"(what),
    }
    Cause {
        Self::Author { author, fault } => "access.node_wrote_invalid_record"(fault.coded(), author.short()),
        Self::Unread(Unread::ChainTooLong { most }) => "access.number_records_one_kind"(
            most.map(|node| Message::entry("access.node_wrote_most_them", &[&node.short()])).unwrap_or_default()
        ),
    }
    ClockError {
        Self::Behind { behind_ms } => "health.machine_clock_ms_behind"(behind_ms),
        Self::FromTheFuture { ahead_ms } => "health.latest_certified_time_ms"(ahead_ms),
    }
    Defect {
        Self::Malformed(IdentifierKind::Resident, NumberFault::Length { expected, found }) =>
            "audit.digits_instead"(found, expected),
    }
    EngineError {
        Self::DiskFull { detail } => "health.cannot_write_to_database"(detail),
    }
    Failure {
        Self::TimedOut(awaited) => "access.timed_out_waiting_for"(awaited),
        Self::Unreachable(why) => "access.holder_cannot_reached"(why),
        Self::Sink(why) => "access.cannot_store_images_on"(why),
    }
    IdentifierError {
        Self::ValueTooLong { chars } => "identity.identifier_value_characters_at"(chars, IDENTIFIER_VALUE_CHARS_MAX),
        Self::ValueCharacter { kind } => "identity.value_contains_character_not"(kind),
        Self::IssuerMissing { kind } => "identity.identifiers_need_issuer_write"(kind, kind),
        Self::IssuerNotExpected { kind } => "identity.identifiers_issued_by_state"(kind, kind),
        Self::IssuerLength { chars } => "identity.issuer_characters_1_to"(chars, ISSUER_CHARS_MAX),
        Self::Number { kind, fault } => "identity.invalid_identifier"(kind, fault),
    }
    StoreError {
        Self::DiskFull { detail } => "health.disk_full_free_space"(detail),
    }
    UnlinkedReason {
        Self::Disputed(kind) => "audit.crosswalk_two_identifiers_for"(kind),
        Self::Disagreement { kind, fields } =>
            "audit.study_and_identifier_disagree_on"(kind, Message::join(fields, " and ")),
    }
}

/// The cause has its code only on the thread that made the error.
impl Coded for LineError {
    fn coded(&self) -> Message {
        Message::entry("imports.line", &[&self.line, &self.cause])
    }
}
