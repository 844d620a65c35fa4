#!/usr/bin/env bash
# Builds and runs the fuzz targets, one after another: `run.sh [--seconds N] [TARGET...]`. By default all run for ten
# minutes each. `run.sh --replay FILE TARGET` runs one input.
set -euo pipefail
cache=${TESSERA_CACHE:-$HOME/.cache/tessera}
work=$cache/fuzz
seconds=600 replay='' targets=()
while [ $# -gt 0 ]; do
    case $1 in
    --seconds) seconds=${2:?--seconds needs a number} && shift ;;
    --replay) replay=$(realpath "${2:?--replay needs a file}") && shift ;;
    *) targets+=("$1") ;;
    esac
    shift
done

cd "$(dirname "$0")"
export CARGO_TARGET_DIR=$work/target
[ ${#targets[@]} != 0 ] || mapfile -t targets < <(basename -s .rs src/bin/*.rs)

# The instrumentation of cargo-fuzz, without a sanitizer, which needs a nightly toolchain. Naming the host as the target
# keeps it out of build scripts.
host=$(rustc -vV | sed -n 's/^host: //p')
export RUSTFLAGS="-Cpasses=sancov-module"
for option in level=4 inline-8bit-counters pc-table trace-compares; do
    RUSTFLAGS+=" -Cllvm-args=-sanitizer-coverage-$option"
done
(cd .. && tests/freshness.sh cargo build --locked --profile fuzz -p tessera-fuzz --features libfuzzer-sys/link_libfuzzer \
    --target "$host" "${targets[@]/#/--bin=}")

signature_seeds() { # corpus
    local key=$work/seed.key root=$1/seed-root
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=Seed -keyout "$key" -out "$root" \
        -addext subjectAltName=DNS:a.example,email:a@a.example -addext certificatePolicies=1.2.3 \
        -addext 'nameConstraints=permitted;DNS:example,permitted;email:.example,excluded;DNS:b.example' \
        -addext policyConstraints=requireExplicitPolicy:0
    openssl x509 -in "$root" -outform DER -out "$1/seed-certificate"
    printf report | openssl cms -sign -cades -binary -signer "$root" -inkey "$key" -outform DER -out "$1/seed-signature"
    printf 'R\t400101000000Z\t260101000000Z,keyCompromise\t01\tunknown\t/CN=Seed\n' >"$work/seed.index"
    openssl ca -gencrl -config <(printf '[seed]\ndatabase=%s\n' "$work/seed.index") -name seed -md sha256 -crldays 1 \
        -cert "$root" -keyfile "$key" | openssl crl -outform DER -out "$1/seed-list"
}

status=0
for target in "${targets[@]}"; do
    program=("$CARGO_TARGET_DIR/$host/fuzz/$target" -timeout=60 -rss_limit_mb=2048)
    [ -z "$replay" ] || exec "${program[@]}" "$replay"
    corpus=$work/corpus/$target log=$work/$target.log
    mkdir -p "$corpus" "$work/findings"
    if [ "$target" = dicom ]; then
        find "$cache"/venv/lib/*/site-packages/pydicom/data -name '*.dcm' -size -16k -exec cp -t "$corpus" {} +
    fi
    [ "$target" != signature ] || signature_seeds "$corpus"
    echo "$target: fuzzing for $seconds s (log: $log)"
    TIMEFORMAT="$target: %0R s, of which %0U s in user mode and %0S s in the kernel"
    if time TESSERA_FUZZ_CORPUS=$corpus "${program[@]}" -max_total_time="$seconds" -max_len=16384 \
        -artifact_prefix="$work/findings/$target-" "$corpus" >"$log" 2>&1; then
        grep -a DONE "$log"
    else
        grep -aE '^(panicked|SUMMARY|artifact_prefix)' "$log" | tail -n 4 | cut -c 1-500
        status=1
    fi
done
exit "$status"
