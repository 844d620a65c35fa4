#!/usr/bin/env bash
# The Makefile's RUSTC_WORKSPACE_WRAPPER: lints our crates in the pass that compiles them for development.
#
# Findings are warnings, so that a newer clippy cannot break the demo. Cargo stores them, and ../clippy.sh fails on them.
set -e

previous=
for argument in "$@"; do
    case "$previous $argument" in
    "--out-dir "*) folder=$argument ;;
    "-C extra-filename="*) suffix=${argument#*=} ;;
    *" --emit="*) outputs=${argument#*=} ;;
    esac
    previous=$argument
done

# Clippy turns off some optimisations, so no other profile may use it.
[[ $outputs = *,link && $folder =~ /debug/build/ ]] || exec "$@"

# A fuzz target links only with libFuzzer, so it is just checked.
if [ "$CARGO_PKG_NAME" = tessera-fuzz ]; then
    set -- "${@/#--emit=dep-info,link/--emit=dep-info,metadata}"
fi

clippy-driver "$@"

# Clippy lists the workspace's settings as sources. Cargo would remember their absolute paths, and recompile everything in
# the next clone. A checksum takes their place.
sources=$folder/$CARGO_CRATE_NAME$suffix.d
sed -i -E 's# (Cargo|(\\ |[^ ])*/clippy)\.toml##g' "$sources"
echo "# env-dep:TESSERA_CLIPPY_SETTINGS=$TESSERA_CLIPPY_SETTINGS" >>"$sources"
