#!/usr/bin/env bash
# Runs the built tests: `run.sh workspace`, or `run.sh browser` and `run.sh network` for those alone. nextest where it is
# installed, else cargo test. Bootstrap has run before; what it found to be impossible here is said again, not hidden.
set -eu
cache=${TESSERA_CACHE:-$HOME/.cache/tessera}
why_not() { cat "$cache/state/$1-missing" 2>/dev/null || true; }

# Nodes refuse images on a nearly full disk, as they must; dozens of tests would fail for that one reason.
free_mb=$(df --output=avail -m "${TMPDIR:-/tmp}" | tail -n 1)
if [ "$free_mb" -lt 8192 ]; then
    echo "The tests need 8192 MB free in ${TMPDIR:-/tmp}, and $free_mb MB are: make room, or name another disk with TMPDIR." >&2
    exit 1
fi

# The quick tests of `make check`: the profile of that name in .config/nextest.toml selects them.
if [ "$1" = quick ]; then
    cargo nextest --version >/dev/null 2>&1 && exec cargo nextest run --locked --workspace --profile quick
    exec cargo test --locked --workspace --bins --test tidy
fi

if [ "$1" != workspace ]; then
    why=$(why_not "$1")
    [ -z "$why" ] || { echo "The $1 tests cannot run: $why" >&2; exit 1; }
    if cargo nextest --version >/dev/null 2>&1; then
        exec cargo nextest run --locked --ignore-default-filter --workspace -E "package(tessera-tests) & test(/^$1::/)"
    fi
    exec cargo test --locked --workspace --test system -- --test-threads=1 "$1::"
fi

# Campaigns over many files, faults or pages, for `make test-long`. A shorter test of each feature stays in `make test`.
campaigns=(
    real_files::real_files_in_every_transfer_syntax_reach_another_hospital_byte_for_byte
    crashes::whichever_node_is_killed_nothing_answered_is_lost_and_every_study_is_registered_once
    network::network_lines_that_flap_or_are_slow_and_core_nodes_that_stand_still_delay_and_lose_nothing
    restore::an_old_copy_of_a_core_node_put_back_goes_on_as_a_member_and_neither_votes_nor_signs
    network::network_parted_hospitals_go_on_and_come_together_again
    browser::consultation::the_console_takes_a_township_ct_to_a_signed_report_and_back
    browser::access::the_console_governs_access_and_breaks_the_glass_without_the_core
    browser::recognition::the_console_grades_maps_and_takes_a_peer_review_from_draw_to_rectification
    bench_gateway::the_gateway_benchmark_measures_every_row
    bench_scale::the_scale_benchmark_finds_its_records_after_a_bulk_load
    browser::reading_room::browser_takes_two_townships_studies_from_registration_to_signed_pdfs
    hospital::a_crosswalk_of_any_size_is_taken_and_rows_can_be_taken_back
    network::network_a_core_with_long_round_trips_elects_a_leader_and_registers
    quality_samples::every_sample_study_gets_a_sensible_verdict
    faults_in_the_world_are_found
    twenty_seeds_catch_a_freshness_limit_that_is_too_long
    wide_lines_and_many_certificates_leave_nobody_behind
)
selected='all()' skipped=() left_out=
if [ -z "${TESSERA_LONG:-}" ]; then
    for name in "${campaigns[@]}"; do
        selected+=" - test($name)"
        skipped+=(--skip "$name")
    done
fi
for group in browser network; do
    why=$(why_not "$group")
    [ -n "$why" ] || continue
    selected+=" - (package(tessera-tests) & test(/^${group}::/))"
    skipped+=(--skip "$group::$group")
    left_out+="Without the $group tests: $why"$'\n'
done
why=$(why_not s3)
if [ -n "$why" ]; then
    selected+=" - (package(tessera-tests) & test(/::s3_/))"
    skipped+=(--skip ::s3_)
    left_out+="Without the S3 tests: $why"$'\n'
fi
# `make qualify` runs the suite in parts, such as 3/8, and none may pass by leaving tests out.
part=()
if [ -n "${TESSERA_PART:-}" ]; then
    cargo nextest --version >/dev/null 2>&1 || left_out+="Without cargo-nextest"$'\n'
    [ -z "$left_out" ] || { printf 'This machine cannot qualify a release.\n%s' "$left_out" >&2; exit 1; }
    part=(--partition "hash:$TESSERA_PART")
fi
# Last of all, where it is read.
trap 'printf %s "$left_out" >&2' EXIT
if cargo nextest --version >/dev/null 2>&1; then
    status=0
    cargo nextest run --locked --workspace --ignore-default-filter -E "$selected" "${part[@]}" || status=$?
    # Every test's time. nextest writes it below the clone, whatever the build directory is.
    [ ! -f target/nextest/default/junit.xml ] || mv target/nextest/default/junit.xml "$cache/"
    exit "$status"
fi
echo "cargo-nextest is missing (cargo install --locked cargo-nextest): running the same tests with cargo test." >&2
cargo test --locked --workspace --exclude tessera-tests
# One at a time: each of these starts several processes.
cargo test --locked -p tessera-tests -- --test-threads=1 "${skipped[@]}"
