#!/usr/bin/env bash
# Runs a cargo build, and fails if rustc or clippy warns: `clippy.sh cargo build ARGS...`.
#
# bin/rustc-with-clippy.sh does the linting. Cargo repeats the warnings of crates that an earlier build compiled.
set -euo pipefail
if [ "${RUSTC_WORKSPACE_WRAPPER:-}" != rustc-with-clippy.sh ]; then
    echo "Cannot lint without clippy: run 'rustup component add clippy', and then 'make lint'." >&2
    exit 1
fi
log=$(mktemp)
trap 'rm "$log"' EXIT
CARGO_TERM_COLOR=never CARGO_TERM_QUIET=false "$@" 2>&1 | tee "$log"
if grep -qE '^warning: .* generated [0-9]+ warning' "$log"; then
    echo "The lint step failed: fix the warnings above." >&2
    exit 1
fi
