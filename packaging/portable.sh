#!/usr/bin/env bash
# Compiles the program for glibc 2.17 and packages it: `portable.sh x86_64|aarch64 release|dev`.
# An interrupted build resumes.
set -euo pipefail
cd "$(dirname "$0")/.."
fail() { echo "package: $*" >&2 && exit 1; }

arch=${1:-} profile=${2:-}
[[ $arch =~ ^(x86_64|aarch64)$ ]] || fail "ARCH is x86_64 or aarch64, not '$arch'"
[[ $profile =~ ^(release|dev)$ ]] || fail "PROFILE is release or dev, not '$profile'"
tests/bootstrap.sh portable
[ "$arch" = x86_64 ] || tests/bootstrap.sh arm64

portable=${TESSERA_CACHE:-$HOME/.cache/tessera}/portable
program=$portable/target/$arch-unknown-linux-gnu/${profile/dev/debug}/tessera
tools() { packaging/toolchain.sh "$arch" "$@"; }
rocksdb() { tools env TESSERA_CACHE="$portable" TESSERA_PROFILE="$profile" storage/rocksdb.sh "$@"; }

library=$(rocksdb path)
[ -f "$library/librocksdb.a" ] || echo "package: compiling RocksDB for $arch, which takes several minutes"
rocksdb
ROCKSDB_LIB_DIR=$library ROCKSDB_STATIC=1 TESSERA_SINGLE_BUILD=1 \
    tools tests/freshness.sh cargo build --locked --profile "$profile" --workspace --bin tessera
packaging/check-portable.sh program "$program"
PROGRAM=$program tools packaging/build.sh
