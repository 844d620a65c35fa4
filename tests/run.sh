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

selected='all()' skipped=() left_out=
for group in browser network; do
    why=$(why_not "$group")
    [ -n "$why" ] || continue
    selected+=" - (package(tessera-tests) & test(/^${group}::/))"
    skipped+=(--skip "$group::$group")
    left_out+="Without the $group tests: $why"$'\n'
done
# Last of all, where it is read.
trap 'printf %s "$left_out" >&2' EXIT
if cargo nextest --version >/dev/null 2>&1; then
    status=0
    cargo nextest run --locked --workspace --ignore-default-filter -E "$selected" || status=$?
    # Every test's time. nextest writes it below the clone, whatever the build directory is.
    [ ! -f target/nextest/default/junit.xml ] || mv target/nextest/default/junit.xml "$cache/"
    exit "$status"
fi
echo "cargo-nextest is missing (cargo install --locked cargo-nextest): running the same tests with cargo test." >&2
cargo test --locked --workspace --exclude tessera-tests
# One at a time: each of these starts several processes.
cargo test --locked -p tessera-tests -- --test-threads=1 "${skipped[@]}"
