//! Cases from several modules that need the same kind of federation, and do not disturb each other.

use tessera_tests::{A, ALLIANCE, B, C, D, Federation, cases, run_cases};

use crate::recognition::{SEATS, standards};
use crate::{core_log, dicom_input, directory, keeping, leaving, membership, partition, sign_in, witnesses};

#[test]
fn an_alliance_has_witnesses_a_light_node_and_new_keys() {
    run_cases(
        Federation::found(&ALLIANCE, &[]),
        cases![
            witnesses::members_sign_as_witnesses_and_anybody_can_check_whose_signatures_count,
            keeping::a_light_node_finds_what_it_gave_up_and_becomes_an_archive_again,
            membership::a_hospital_changes_its_keys_and_stays_the_same
        ],
    );
}

#[test]
fn a_core_of_three_logs_an_absence_and_admits_a_countys_regulator() {
    run_cases(
        Federation::found(&ALLIANCE[..=C], &[]),
        cases![
            core_log::a_core_node_that_is_away_is_told_once_and_so_is_its_return,
            directory::a_countys_regulator_is_sent_only_that_countys_figures
        ],
    );
}

#[test]
fn a_member_reads_mislabelled_text_and_works_without_the_core() {
    run_cases(
        Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]),
        cases![
            dicom_input::text_reads_the_same_in_the_catalogue_the_metadata_and_a_working_copy,
            partition::without_any_core_node_a_new_patients_study_is_in_a_partial_history_and_opens
        ],
    );
}

/// The second case needs nodes without accounts.
#[test]
fn a_member_maps_its_codes_fetches_as_a_user_and_is_removed() {
    run_cases(
        Federation::found(&SEATS[..=B], &[]),
        cases![
            standards::unknown_descriptions_and_order_codes_await_a_person_and_are_never_guessed,
            sign_in::a_fetch_is_the_signed_in_users_at_both_hospitals,
            leaving::a_removed_hospitals_study_is_unavailable_and_its_custodian_lifts_its_opt_out
        ],
    );
}
