#!/usr/bin/env bash
# Checks that the packages need only glibc 2.17.
#
#   check-portable.sh program FILE    reads what a program asks of the loader
#   check-portable.sh run TARBALL...  runs the demo from each, then opens each demo's nodes with the other programs
#
# The program starts copies of itself, so naming a loader or an emulator on its command line is not enough. It runs in
# a root directory that holds only the package and the old glibc. qemu-user is registered for ARM64 programs in a user
# namespace (Linux 6.7 or later), which leaves the machine's settings alone.
set -euo pipefail
self=$(realpath "$0")
compilers=${TESSERA_CACHE:-$HOME/.cache/tessera}/portable/compilers
PATH=$PATH:/usr/sbin:/sbin
members=(hospital-a hospital-b hospital-c regulator)
start_seconds_max=300

fail() { echo "check: $*" >&2 && exit 1; }

program() { # file
    local elf newest others
    elf=$(LC_ALL=C readelf --wide --file-header --segments --dynamic --version-info "$1")
    others=$(grep NEEDED <<<"$elf" | grep -vE '\[(lib(c|m|dl|rt|pthread|util)\.so|ld-linux)' || true)
    [ -z "$others" ] || fail "$1 needs more than glibc: $others"
    newest=$({ echo GLIBC_2.17 && grep -oE 'GLIBC_[0-9A-Z_.]+' <<<"$elf"; } | sort -V | tail -n 1)
    [ "$newest" = GLIBC_2.17 ] || fail "$1 needs $newest"
    ! grep -E 'RPATH|RUNPATH' <<<"$elf" || fail "$1 looks for libraries in a directory of this machine"
    # Kernels for ARM64 servers often have pages of 64 KiB.
    [[ $elf != *AArch64* ]] || ! grep -w LOAD <<<"$elf" | grep -v '0000$' || fail "$1 is not aligned to 64 KiB"
}

make_root() { # architecture, tarball
    local root=$scratch/$1 qemu
    mkdir -p "$root"/{opt,lib,etc,proc,dev,tmp,work}
    tar -xzf "$2" -C "$root/opt" --strip-components=1
    program "$root/opt/bin/tessera"
    cp -R "$compilers/$1-conda-linux-gnu/sysroot/lib64" "$root/"
    echo '127.0.0.1 localhost' >"$root/etc/hosts"
    [ "$1" = aarch64 ] || return 0
    ln -s ../lib64/ld-linux-aarch64.so.1 "$root/lib/"
    qemu=$(command -v qemu-aarch64)
    cp "$qemu" "$root/qemu"
    # The emulator's own libraries, unless it is static. An ARM64 program cannot load them.
    { ldd "$qemu" | grep -o '/[^ ]*' || true; } | xargs -r cp -L --parents -t "$root"
}

# Runs a function in namespaces of its own, with only loopback. Its processes end with it.
isolated() { # architecture, function, argument...
    unshare --user --map-root-user --mount --net --pid --fork --kill-child "$self" step "$scratch" "$@"
}

step() { # scratch, architecture, function, argument...
    local root=$1/$2
    arch=$2
    ip link set lo up
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mount --bind "$1/work" "$root/work"
    if [ "$arch" = aarch64 ]; then
        mount -t binfmt_misc none "$root/proc/sys/fs/binfmt_misc" || fail "the emulation needs Linux 6.7 or later, with binfmt_misc"
        # The machine field of the ELF header.
        printf '%s\n' ':aarch64:M:18:\xb7\x00::/qemu:' >"$root/proc/sys/fs/binfmt_misc/register"
    fi
    # This processor has no instruction newer than ARMv8.0.
    tessera=(env -i QEMU_CPU=cortex-a72 HOME=/tmp PATH=/opt/bin "$(command -v unshare)" --root "$root" --wd /work tessera)
    cd "$1/work"
    "${@:3}"
}

# Prints a checksum of each image of a stopped demo.
images() { # demo
    local member
    for member in hospital-a hospital-b; do
        "${tessera[@]}" export-images --dir "$1/$member" --to "images/$member" >&2
    done
    find images -name '*.dcm' -exec sha256sum {} + | sort
    rm -r images
}

demo() {
    "${tessera[@]}" demo --once --keep "/work/$arch"
    images "$arch" >"$arch.sums"
    [ -s "$arch.sums" ] || fail "the demo on $arch stored no image"
}

reopen() { # demo
    local member nodes=() deadline
    images "$1" | diff "$1.sums" - || fail "$arch reads other images than $1 wrote"
    for member in "${members[@]}"; do
        "${tessera[@]}" node --dir "/work/$1/$member" >"$1/$member.log" 2>&1 &
        nodes+=($!)
    done
    deadline=$((SECONDS + start_seconds_max))
    for member in "${members[@]}"; do
        until "${tessera[@]}" export --dir "$1/$member" "/work/$1/$member.ledger" >export.log 2>&1; do
            [ "$SECONDS" -lt "$deadline" ] || fail "$member did not start: $(tail export.log "$1/$member.log")"
            sleep 1
        done
        "${tessera[@]}" verify "$1/$member.ledger"
    done
    kill "${nodes[@]}"
    for member in "${nodes[@]}"; do wait "$member"; done
    echo "check: $arch runs the nodes that $1 wrote, and reads the same $(wc -l <"$1.sums") images"
}

run() { # tarball...
    local file architectures=() writer reader
    scratch=$(mktemp -d "${TMPDIR:-/tmp}/tessera-check.XXXX")
    trap 'echo "check: failed; the files are in $scratch" >&2' EXIT
    mkdir "$scratch/work"
    for file in "$@"; do
        writer=$(basename "${file##*-}" .tar.gz)
        architectures+=("$writer")
        make_root "$writer" "$file"
    done
    for writer in "${architectures[@]}"; do
        isolated "$writer" demo
        echo "check: the demo runs on $writer with glibc 2.17"
        for reader in "${architectures[@]}"; do
            [ "$reader" = "$writer" ] || isolated "$reader" reopen "$writer"
        done
    done
    trap - EXIT
    rm -rf "$scratch"
}

[[ $# -ge 2 && $1 =~ ^(program|run|step)$ ]] || fail "usage: check-portable.sh program FILE | run TARBALL..."
"$@"
