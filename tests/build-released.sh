#!/usr/bin/env bash
# Builds the program of a released commit and prints its path: `build-released.sh COMMIT`.
#
# The commit's sources and lock file are used unchanged. Only the build profile is today's, so that the build shares
# most compiled dependencies with the working tree. The program has no console.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
commit=$(git -C "$root" rev-parse --short=7 "${1:?usage: tests/build-released.sh COMMIT}^{commit}")
cache=${TESSERA_CACHE:-$HOME/.cache/tessera}
target=${CARGO_TARGET_DIR:-$cache/target}
program=$cache/released/tessera-$commit

if [ ! -x "$program" ]; then
    sources=$cache/released/$commit
    rm -rf "$sources"
    mkdir -p "$sources"
    # Releases 0.1 and 0.2 are both version 0.1.0, so their artifacts have the same names. New file times keep cargo
    # from taking one's for the other's. The working tree has another version.
    git -C "$root" archive "$commit" | tar -x --touch -C "$sources"
    {
        git -C "$root" show "$commit:Cargo.toml" | sed '/^\[profile/,$d'
        sed -n '/^\[profile/,$p' "$root/Cargo.toml" | sed '/^tessera-/d'
    } >"$sources/Cargo.toml"
    (cd "$sources" && CARGO_TARGET_DIR=$target CARGO_INCREMENTAL=0 RUSTC_WORKSPACE_WRAPPER='' \
        cargo build --locked --workspace --bin tessera >&2)
    mv "$target/debug/tessera" "$program"
    rm -rf "$sources"
fi
printf '%s\n' "$program"
