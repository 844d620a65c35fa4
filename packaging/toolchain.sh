#!/usr/bin/env bash
# Runs a command with the compilers for glibc 2.17: `toolchain.sh x86_64|aarch64 COMMAND...`.
# `tests/bootstrap.sh portable` installs them.
set -euo pipefail
arch=$1
portable=${TESSERA_CACHE:-$HOME/.cache/tessera}/portable
compilers=$portable/compilers
target=${arch}_unknown_linux_gnu

# Rust and the -sys crates name these two libraries themselves, so -static-libstdc++ and -static-libgcc have no effect.
# The linker finds these scripts before the shared libraries.
mkdir -p "$portable/static"
echo 'INPUT(-l:libstdc++.a)' >"$portable/static/libstdc++.so"
echo 'GROUP(-lgcc_eh -lgcc)' >"$portable/static/libgcc_s.so"

# Flags for this machine, such as its processor's, must not reach a package.
unset CFLAGS CXXFLAGS LDFLAGS CARGO_ENCODED_RUSTFLAGS
export RUSTFLAGS="-Lnative=$portable/static"
export PATH=$compilers/bin:$PATH
# The Makefile's wrapper would lint, which turns off some optimisations.
unset RUSTC_WORKSPACE_WRAPPER
export CARGO_TARGET_DIR=$portable/target CARGO_BUILD_TARGET=$arch-unknown-linux-gnu
export TESSERA_TOOL_PREFIX=$arch-conda-linux-gnu-
export "CC_$target=${TESSERA_TOOL_PREFIX}gcc" "CXX_$target=${TESSERA_TOOL_PREFIX}g++" "AR_$target=${TESSERA_TOOL_PREFIX}ar"
export "BINDGEN_EXTRA_CLANG_ARGS_$target=--sysroot=$compilers/$arch-conda-linux-gnu/sysroot"
# Always both: the first also links build scripts and macros, which the two targets share.
export CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER=x86_64-conda-linux-gnu-gcc
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-conda-linux-gnu-gcc
exec "${@:2}"
