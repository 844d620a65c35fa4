#!/usr/bin/env bash
# The Makefile's RUSTC_WRAPPER: compiles test targets without optimisation, which no cargo profile can say.
#
# A crate's unit tests compile the whole crate a second time, and optimising takes longer than most suites run.

# A single build gains nothing from the incremental cache. CARGO_INCREMENTAL=0 would also keep cargo from reusing the
# artifacts of other builds.
[ -z "${TESSERA_SINGLE_BUILD:-}" ] || set -- "${@/#incremental=*/codegen-units=16}"

case " $* " in
# These suites compute so much that optimising pays.
*" --crate-name tessera_codec "* | *" --crate-name tessera_dicom "*) ;;
# Level 0 would turn on the standard library's self-checks, which the profile turns off.
*" -C opt-level="[123]" "*" --test "*) exec "${@/#opt-level=[123]/opt-level=0}" -C debug-assertions=off ;;
esac
exec "$@"
