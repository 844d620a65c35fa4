#!/usr/bin/env bash
# Packs a built program into a .deb and a tarball: `PROGRAM=FILE [OUT=DIR] build.sh`. `make package` calls it.
set -euo pipefail
umask 022
program=$(realpath -e "${PROGRAM:?set PROGRAM to the built tessera}")
root=$(cd "$(dirname "$0")/.." && pwd)
out=$(realpath -m "${OUT:-$root/target/package}")
cd "$root"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The commit's time makes a later package an upgrade.
version=$("$program" --version | cut -d' ' -f2)
if commit=$(TZ=UTC git log -1 --format=%cd.%h --date=format-local:%Y%m%d%H%M%S 2>/dev/null); then
    version+=+git$commit
    export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
fi
name=tessera-$version-linux-$(uname -m)
files=$work/$name

# For PDF reports. The program tries them in the order of their names.
font() { # rank, Debian package, file
    install -D -m 644 "/usr/share/fonts/truetype/$3" "$files/share/tessera/fonts/$1-${3##*/}"
    install -D -m 644 "/usr/share/doc/$2/copyright" "$files/share/doc/tessera/copyright.$2"
}

# What both packages hold, below /usr or /usr/local.
stage() {
    install -D --strip "$program" "$files/bin/tessera"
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
    "$program" completions bash >"$files/share/bash-completion/completions/tessera"
    "$program" completions zsh >"$files/share/zsh/site-functions/_tessera"
    "$program" completions fish >"$files/share/fish/vendor_completions.d/tessera.fish"
    # The patient of docs/zh/quick-start.md.
    "$program" phantom "$files/share/tessera/sample" --issuer COUNTY-A --patients 1 --slices 8 >/dev/null
    rm -r "$files"/share/tessera/sample/{late,outage}
    cp -R docs ./*.md LICENSE Cargo.lock node/console/package-lock.json packaging/copyright "$files/share/doc/tessera/"
    chmod -R u=rwX,go=rX "$files"
}

tarball() {
    mkdir -p "$files/lib/systemd/system"
    sed 's|/usr/|/usr/local/|' packaging/tessera.service >"$files/lib/systemd/system/tessera.service"
    tar --create --gzip --file "$out/$name.tar.gz" --sort=name --owner=0 --group=0 --numeric-owner \
        ${SOURCE_DATE_EPOCH:+--mtime="@$SOURCE_DATE_EPOCH"} --directory "$work" "$name"
    rm -r "${files:?}/lib"
}

deb() {
    local tree=$work/deb architecture libraries script
    mkdir -p "$tree/DEBIAN" "$work/debian"
    mv "$files" "$tree/usr"
    mv "$tree/usr/share/zsh/site-functions" "$tree/usr/share/zsh/vendor-completions"
    install -D -m 644 packaging/tessera.service "$tree/lib/systemd/system/tessera.service"
    for script in postinst prerm postrm; do install "packaging/debian/$script.sh" "$tree/DEBIAN/$script"; done
    architecture=$(dpkg --print-architecture)
    # dpkg-shlibdeps insists on a source package's control file.
    : >"$work/debian/control"
    libraries=$(cd "$work" && dpkg-shlibdeps -O "$tree/usr/bin/tessera" | sed 's/^shlibs:Depends=//')
    sed -e "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@LIBRARIES@/$libraries/" \
        -e "s/@SIZE@/$(du -sk "$tree" | cut -f1)/" \
        -e "s/@MAINTAINER@/${DEBFULLNAME:-Tessera maintainers} <${DEBEMAIL:-root@localhost}>/" \
        packaging/debian/control >"$tree/DEBIAN/control"
    (cd "$tree" && find lib usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
    dpkg-deb --root-owner-group --build "$tree" "$out/tessera_${version}_$architecture.deb" >/dev/null
}

stage
mkdir -p "$out"
rm -f "$out"/tessera_*.deb "$out"/tessera-*.tar.gz
tarball
deb
(cd "$out" && sha256sum tessera_*.deb tessera-*.tar.gz >SHA256SUMS)
du -h "$out"/tessera_*.deb "$out"/tessera-*.tar.gz
