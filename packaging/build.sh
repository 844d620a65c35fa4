#!/usr/bin/env bash
# Packs a built program into a tarball, a .deb and an .rpm: `PROGRAM=FILE [OUT=DIR] build.sh`. `make package` calls it.
set -euo pipefail
umask 022
program=$(realpath -e "${PROGRAM:?set PROGRAM to the built tessera}")
root=$(cd "$(dirname "$0")/.." && pwd)
out=$(realpath -m "${OUT:-$root/target/package}")
cd "$root"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if grep -qF 'this development program needs its checkout' "$program"; then
    echo "package: $program reads its pages from a checkout; build it with 'make build TESSERA_CHECKOUT='" >&2
    exit 1
fi

elf=$(LC_ALL=C readelf --wide --file-header --dynamic --version-info "$program")
case $elf in
*Machine:*X86-64*) arch=x86_64 debian_arch=amd64 ;;
*Machine:*AArch64*) arch=aarch64 debian_arch=arm64 ;;
*) arch=$(uname -m) debian_arch=$(dpkg --print-architecture) ;;
esac
run=("$program") strip=strip
if [ "$arch" != "$(uname -m)" ]; then
    compilers=${TESSERA_CACHE:-$HOME/.cache/tessera}/portable/compilers
    # Without the variable the program may execute itself again, outside the emulator.
    run=(env MIMALLOC_PURGE_DELAY=100 "qemu-$arch" -L "$compilers/$arch-conda-linux-gnu/sysroot" "$program")
    strip=$compilers/bin/$arch-conda-linux-gnu-strip
fi

# The commit's time makes a later package an upgrade.
version=$("${run[@]}" --version | cut -d' ' -f2)
if commit=$(TZ=UTC git log -1 --format=%cd.%h --date=format-local:%Y%m%d%H%M%S 2>/dev/null); then
    version+=+git$commit
    export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
fi
name=tessera-$version-linux-$arch
files=$work/$name
fonts=()

# For PDF reports. The program tries them in the order of their names.
font() { # rank, Debian package, file
    fonts+=("$2")
    install -D -m 644 "/usr/share/fonts/truetype/$3" "$files/share/tessera/fonts/$1-${3##*/}"
    install -D -m 644 "/usr/share/doc/$2/copyright" "$files/share/doc/tessera/copyright.$2"
}

# What all packages hold, below /usr or /usr/local.
stage() {
    install -D --strip --strip-program="$strip" "$program" "$files/bin/tessera"
    packaging/connector.sh "$files"
    packaging/web.sh "$files/share/tessera"
    font 1 fonts-wqy-microhei wqy/wqy-microhei.ttc
    font 2 fonts-droid-fallback droid/DroidSansFallbackFull.ttf
    font 3 fonts-dejavu-core dejavu/DejaVuSans.ttf
    font 4 fonts-hanazono hanazono/HanaMinA.ttf
    font 5 fonts-hanazono hanazono/HanaMinB.ttf
    install -m 644 packaging/prometheus-alerts.yml packaging/nginx.conf "$files/share/tessera/"
    install packaging/create-user.sh "$files/share/tessera/"
    mkdir -p "$files"/share/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d,doc/tessera}
    "${run[@]}" completions bash >"$files/share/bash-completion/completions/tessera"
    "${run[@]}" completions zsh >"$files/share/zsh/site-functions/_tessera"
    "${run[@]}" completions fish >"$files/share/fish/vendor_completions.d/tessera.fish"
    # The patient of docs/zh/start/setup.md.
    "${run[@]}" phantom "$files/share/tessera/sample" --issuer COUNTY-A --patients 1 --slices 8 >/dev/null
    rm -r "$files"/share/tessera/sample/{late,outage}
    cp -R docs ./*.md LICENSE Cargo.lock node/console/package-lock.json packaging/copyright "$files/share/doc/tessera/"
    packaging/components.py "$arch-unknown-linux-gnu" "$files/share/doc/tessera" "${fonts[@]}"
    chmod -R u=rwX,go=rX "$files"
}

tarball() {
    mkdir -p "$files/lib/systemd/system"
    sed 's|/usr/|/usr/local/|' packaging/tessera.service >"$files/lib/systemd/system/tessera.service"
    tar --create --gzip --file "$out/$name.tar.gz" --sort=name --owner=0 --group=0 --numeric-owner \
        ${SOURCE_DATE_EPOCH:+--mtime="@$SOURCE_DATE_EPOCH"} --directory "$work" "$name"
    rm -r "${files:?}/lib"
}

rpm() {
    rpmbuild -bb --quiet --target "$arch-linux" --define "_topdir $work/rpm" --define "_dbpath $work/rpm/database" \
        --define "_sourcedir $root/packaging" --define "_buildhost localhost" \
        --define "package_version $version" --define "tree $files" packaging/tessera.spec >/dev/null
    mv "$work/rpm/RPMS/$arch"/*.rpm "$out/"
}

# dpkg-shlibdeps knows only this machine's libraries, so it serves only for a program that was linked with them.
debian_dependencies() {
    if [[ $elf == *libstdc++* ]]; then
        # It insists on a source package's control file.
        install -D /dev/null "$work/debian/control"
        (cd "$work" && dpkg-shlibdeps -O "$work/deb/usr/bin/tessera" | sed 's/^shlibs:Depends=//')
    else
        echo "libc6 (>= $(grep -oP 'GLIBC_\K[0-9.]+' <<<"$elf" | sort -V | tail -n 1))"
    fi
}

deb() {
    local tree=$work/deb libraries script
    mkdir -p "$tree/DEBIAN"
    mv "$files" "$tree/usr"
    mv "$tree/usr/share/zsh/site-functions" "$tree/usr/share/zsh/vendor-completions"
    install -D -m 644 packaging/tessera.service "$tree/lib/systemd/system/tessera.service"
    for script in postinst prerm postrm; do install "packaging/debian/$script.sh" "$tree/DEBIAN/$script"; done
    libraries=$(debian_dependencies)
    sed -e "s/@VERSION@/$version/; s/@ARCHITECTURE@/$debian_arch/; s/@LIBRARIES@/$libraries/" \
        -e "s/@SIZE@/$(du -sk "$tree" | cut -f1)/" \
        -e "s/@MAINTAINER@/${DEBFULLNAME:-Tessera maintainers} <${DEBEMAIL:-root@localhost}>/" \
        packaging/debian/control >"$tree/DEBIAN/control"
    (cd "$tree" && find lib usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
    # Old versions of dpkg cannot read zstd.
    dpkg-deb -Zxz --root-owner-group --build "$tree" "$out/tessera_${version}_$debian_arch.deb" >/dev/null
}

stage
mkdir -p "$out"
rm -f "$out"/tessera*{"$debian_arch.deb","$arch.rpm","$arch.tar.gz"}
tarball
rpm
deb
(cd "$out" && sha256sum tessera*.{deb,rpm,tar.gz} >SHA256SUMS)
du -h "$out"/tessera*.{deb,rpm,tar.gz}
