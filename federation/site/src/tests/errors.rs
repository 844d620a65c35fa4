//! The error codes, which programs and translations rely on.

use std::collections::BTreeSet;

use tessera_consensus::replica::ReplicaError;
use tessera_federation::history::PlaceError;
use tessera_federation::outbox::OutboxError;
use tessera_storage::engine::EngineError;

use crate::SiteError;
use crate::catalogue::CatalogueError;
use crate::store::VaultError;

/// Add a new code here. Never rename or reuse a released one: renaming a variant changes its code.
const CODES: &[&str] = &[
    "account.code_required",
    "account.invalid_days",
    "account.invalid_display_name",
    "account.invalid_token",
    "account.locked",
    "account.name_reserved",
    "account.name_taken",
    "account.no_accounts",
    "account.no_totp_setup",
    "account.not_found",
    "account.own_access",
    "account.password_guessable",
    "account.password_length",
    "account.role_required",
    "account.session_ended",
    "account.token_not_found",
    "account.too_many",
    "account.wrong_code",
    "account.wrong_credentials",
    "account.wrong_password",
    "consent.clock_ahead",
    "consent.code_revoked",
    "consent.foreign_denial",
    "consent.invalid_code",
    "consent.invalid_days",
    "consent.no_such_denial",
    "consent.not_certified",
    "consent.not_found",
    "consent.own_site",
    "consent.patient_required",
    "consent.records_unavailable",
    "consent.rejected",
    "consent.too_many_codes",
    "contract.ended",
    "contract.invalid_terms",
    "contract.not_a_party",
    "contract.not_found",
    "contract.offline_too_long",
    "contract.pending",
    "contract.unknown_party",
    "disclosure.access_ended",
    "disclosure.consents_unreadable",
    "disclosure.copy_consents_unreadable",
    "disclosure.copy_keys_missing",
    "disclosure.diverged",
    "disclosure.hidden_identifier",
    "disclosure.holder_inactive",
    "disclosure.incomplete",
    "disclosure.not_caught_up",
    "disclosure.not_held_there",
    "disclosure.refused",
    "disclosure.revoked_here",
    "disclosure.same_node",
    "disclosure.study_not_found",
    "disclosure.transfer_failed",
    "identity.ambiguous_patient_id",
    "identity.confirmed_not_linked",
    "identity.invalid_birth_date",
    "identity.invalid_move_target",
    "identity.invalid_sex",
    "identity.invalid_text",
    "identity.link_not_removed",
    "identity.local_id_required",
    "identity.mistyped",
    "identity.move_contradicts",
    "identity.no_conflict",
    "identity.no_resend",
    "identity.no_studies",
    "identity.not_confirmable",
    "identity.not_identifying",
    "identity.nothing_to_confirm",
    "identity.nothing_to_correct",
    "identity.other_patient",
    "identity.row_defective",
    "identity.row_disputed",
    "identity.row_maybe_rounded",
    "identity.row_not_found",
    "identity.row_not_stored",
    "identity.same_patient_id",
    "identity.study_not_found",
    "input.foreign_caller",
    "input.invalid_identifier",
    "input.invalid_justification",
    "input.invalid_row",
    "input.invalid_site",
    "input.invalid_terms",
    "input.invalid_uid",
    "input.invalid_user",
    "input.too_many_rows",
    "input.unknown_site",
    "input.user_required",
    "keys.blinding",
    "keys.budget_exhausted",
    "keys.core_unreachable",
    "keys.observer",
    "lookup.head_altered",
    "lookup.not_logged",
    "lookup.record_altered",
    "lookup.record_missing",
    "registration.already_erased",
    "registration.foreign_record",
    "registration.not_registered",
    "registration.reason_required",
    "registration.records_unreadable",
    "registration.still_pending",
    "registration.text_too_long",
    "registration.timed_out",
    "storage.catalogue",
    "storage.chain_full",
    "storage.disk_failed",
    "storage.disk_full",
    "storage.encoding",
    "storage.images",
    "storage.inconsistent",
    "storage.ledger",
    "storage.outbox",
    "storage.outbox_full",
    "storage.vault",
];

#[test]
fn the_codes_are_stable_and_unique() {
    let mut codes = SiteError::codes();
    codes.sort_unstable();
    assert_eq!(codes, CODES);
    assert_eq!(BTreeSet::from_iter(&codes).len(), codes.len(), "a code is used twice");
}

#[test]
fn a_full_disk_and_a_failed_disk_are_told_apart_through_every_layer() {
    let layers: [fn(EngineError) -> SiteError; 7] = [
        SiteError::from,
        |error| ReplicaError::from(error).into(),
        |error| OutboxError::from(error).into(),
        |error| OutboxError::from(ReplicaError::from(error)).into(),
        |error| PlaceError::from(ReplicaError::from(error)).into(),
        |error| VaultError::from(error).into(),
        |error| CatalogueError::from(error).into(),
    ];
    let class = |error: SiteError| (error.code(), error.is_disk_full(), error.is_disk_failure());
    for layer in layers {
        let full = layer(EngineError::DiskFull { detail: "no space".into() });
        assert_eq!(class(full), ("storage.disk_full", true, false));
        let failed = layer(EngineError::Io { detail: "bad sector".into() });
        assert_eq!(class(failed), ("storage.disk_failed", false, true));
    }
    assert_eq!(class(OutboxError::Full { waiting: 3 }.into()), ("storage.outbox_full", false, false));
}
