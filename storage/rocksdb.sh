#!/usr/bin/env bash
# Compiles RocksDB in a few minutes instead of half an hour: `rocksdb.sh` builds what is missing, `rocksdb.sh path`
# prints the folder of librocksdb.a, for ROCKSDB_LIB_DIR.
#
# Most of the half hour goes into reading the same headers for each of its 343 files. RocksDB can also be compiled as
# one file that includes the others (`make unity.a` in its Makefile); a few such files serve all processors. The source
# is the very one of the crate librocksdb-sys, and the folder is named after its version and these flags. Elsewhere
# than on Linux nothing is printed, and the crate compiles it as it always does.
#
# With TESSERA_PROFILE=dev, for the demo and the tests, it is optimised less and compiles in half the time.
# TESSERA_TOOL_PREFIX, such as aarch64-linux-gnu-, selects another compiler and its target. An interrupted build resumes.
set -eu
cd "$(dirname "$0")/.."
[ "$(uname -s)" = Linux ] || exit 0

# As the crate's build.rs has them, with RocksDB's own -O2, and with the instructions for checksums that every
# processor has had since 2010.
level=-O2
[ "${TESSERA_PROFILE:-}" != dev ] || level=-Og
flags="-std=c++20 $level -fPIC -ffunction-sections -fdata-sections -w -include cstdint -DNDEBUG -DLZ4=1
    -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX
    -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT
    -DROCKSDB_RANGESYNC_PRESENT"
prefix=${TESSERA_TOOL_PREFIX:-}
case ${prefix:-$(uname -m)} in
x86_64*) flags="$flags -msse4.2 -mpclmul" ;;
aarch64*) flags="$flags -march=armv8-a+crc+aes+crypto" ;;
esac
version=$(sed -n '/^name = "librocksdb-sys"/{n;s/version = "\(.*\)"/\1/p}' Cargo.lock)
folder=${TESSERA_CACHE:-$HOME/.cache/tessera}/rocksdb/$prefix$version-$(printf '%s' "$flags" | cksum | cut -d' ' -f1)
if [ "${1:-}" = path ]; then
    printf '%s\n' "$folder"
    exit
fi
[ -f "$folder/librocksdb.a" ] && exit

# Where cargo keeps the sources.
packages=$(cargo metadata --locked --format-version 1 --filter-platform "$(rustc -vV | sed -n 's/^host: //p')" | grep -o '"manifest_path":"[^"]*"' | cut -d'"' -f4)
source_of() { dirname "$(grep "/$1-[^/]*/Cargo.toml$" <<<"$packages")"; }
rocksdb=$(source_of librocksdb-sys)
lz4=$(source_of lz4-sys)/liblz4/lib

# Clones share the cache.
mkdir -p "${folder%/*}"
exec 9>"$folder.lock"
flock 9
[ -f "$folder/librocksdb.a" ] && exit
work=$folder.partial
mkdir -p "$work"
{ grep -v build_version "$rocksdb/rocksdb_lib_sources.txt"; echo ../build_version.cc; } |
    sed 's/.*/#include "&"/' >"$work/all"
(cd "$work" && split --number=l/12 --numeric-suffixes --additional-suffix=.cc all part)
# xxHash forces inlining that GCC refuses at -Og.
[ "$level" != -Og ] || sed -i '/util\/xxhash\.cc/i #define XXH_NO_INLINE_HINTS 1' "$work"/part*.cc
# shellcheck disable=SC2016,SC2086 # The inner shell expands its arguments, and the flags are many.
printf '%s\n' "$work"/part*.cc | xargs -P "$(nproc)" -I{} \
    sh -c '[ -f "$0.o" ] || { "$@" -c "$0" -o "$0.new" && mv "$0.new" "$0.o"; }' {} \
    "${prefix}g++" $flags -I "$rocksdb/rocksdb/include" -I "$rocksdb/rocksdb" -I "$rocksdb" -I "$lz4"
rm -f "$work/librocksdb.a"
"${prefix}ar" crs "$work/librocksdb.a" "$work"/part*.o
rm "$work"/part* "$work/all"
rm -rf "$folder"
mv "$work" "$folder"
