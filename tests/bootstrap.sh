#!/usr/bin/env bash
# Checks for what a command needs and installs what is missing: `bootstrap.sh compilers|rocksdb|build|install|web|manual|package|portable|arm64|demo|bench|bench-research|bench-ledger|bench-followers|bench-gateway|fuzz|api|lint|test|test-tools|browser|network|s3|fhir|monitoring|orthanc|postgresql`.
#
# Made for Debian 12; elsewhere it says what to install by hand. It never asks anything, may be run any number of
# times, costs a fraction of a second when all is there, and says each thing that it does, or cannot do, in one line.
# Exits 1 only if something is missing without which the command cannot work at all.
set -u
export DEBIAN_FRONTEND=noninteractive
here=$(cd "$(dirname "$0")" && pwd)
cache=${TESSERA_CACHE:-$HOME/.cache/tessera}
node_version=26
ohif_version=3.12.10
playwright_version=1.66.1
oidc_provider_version=9.17.0
jsqr_version=1.4.0
axe_version=4.14.2
fhir_version=4.12.0
seaweedfs_version=4.18
orthanc_version=1.13
# It must know the rustdoc JSON format of the toolchain.
semver_checks_version=0.52.0
portable_packages=(gxx_impl_linux-{64,aarch64}"=15.2.0" sysroot_linux-{64,aarch64}"=2.17")
mkdir -p "$cache/state" "$cache/logs"

say() { printf 'bootstrap: %s\n' "$*"; }
fail() { printf 'bootstrap: %s\n' "$*" >&2; exit 1; }
have() { command -v "$1" >/dev/null 2>&1; }

# Runs a command with its output in a log; on failure the caller says what it means.
logged() { # name, command...
    local log="$cache/logs/$1.log"
    shift
    "$@" >"$log" 2>&1 </dev/null
}

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n "$@"; fi
}

may_install() {
    have apt-get && { [ "$(id -u)" = 0 ] || { have sudo && sudo -n true 2>/dev/null; }; }
}

# Installs Debian packages in one go, after whoever else is installing some (a machine's own updates); false, with the command to run by hand in $advice, if that is not possible.
advice=
install_packages() { # package...
    advice="sudo apt-get install --no-install-recommends -y $*"
    may_install || return 1
    say "installing $* (log: $cache/logs/apt.log)"
    logged apt as_root apt-get update -q
    logged apt as_root env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -q -y --no-install-recommends "$@"
}

# libclang itself; libclang-cpp, which Mesa and others bring along, is another library and does not serve.
have_libclang() {
    [ -n "${LIBCLANG_PATH:-}" ] && return 0
    { compgen -G '/usr/lib/llvm-*/lib/libclang*.so*'; ldconfig -p 2>/dev/null; } |
        grep -qE '(^|/|\s)libclang(-[0-9.]+)?\.so'
}

# What compiles the program: a Rust toolchain, a C++ compiler, libclang for RocksDB's bindings, CMake for CharLS.
toolchain() {
    have cargo || fail "there is no Rust toolchain: install the stable one from https://rustup.rs, then run this again"
    local minimum have_version
    minimum=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' "$here/../Cargo.toml")
    have_version=$(cargo --version | cut -d' ' -f2)
    [ "$(printf '%s\n' "$minimum" "$have_version" | sort -V | head -n 1)" = "$minimum" ] ||
        fail "Rust $have_version is too old, $minimum is needed: run 'rustup update stable'"
    local missing=()
    have g++ || missing+=(g++)
    have cmake || missing+=(cmake)
    have_libclang || missing+=(libclang-dev)
    [ ${#missing[@]} = 0 ] || install_packages "${missing[@]}" ||
        fail "missing to compile: ${missing[*]}. Install with: $advice"
}

# For development or for release, as TESSERA_PROFILE says.
rocksdb() {
    local folder
    folder=$("$here/../storage/rocksdb.sh" path)
    [ -z "$folder" ] || [ -f "$folder/librocksdb.a" ] && return 0
    say "compiling RocksDB, which takes several minutes (log: $cache/logs/rocksdb.log)"
    logged rocksdb nice "$here/../storage/rocksdb.sh" || fail "RocksDB could not be compiled; see $cache/logs/rocksdb.log"
}

# Everything to build the program. The console is built, and the given function is run, while RocksDB compiles.
build_tools_and() { # function
    toolchain
    # A pipeline, because an interrupt does not reach a background job.
    (set -o pipefail && { rocksdb >&3 | { console && "$1"; }; } 3>&1)
}

dcmtk() {
    have storescu && have dcmdump && have storescp && return 0
    install_packages dcmtk || fail "the tests send real DICOM with DCMTK, which is missing. Install with: $advice"
}

# For packaging/build.sh, and for the network namespace of packaging/check.sh.
package_tools() {
    have dpkg-shlibdeps && have rpmbuild && have readelf && have python3 && have ip && return 0
    install_packages dpkg-dev rpm binutils python3 iproute2 || fail "packages are built with Debian's tools. Install with: $advice"
}

# GCC and glibc 2.17, for x86-64 and ARM64. packaging/toolchain.sh uses them.
portable_compilers() {
    local folder="$cache/portable/compilers"
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "${portable_packages[*]}" ] && return 0
    [ "$(uname -m)" = x86_64 ] || fail "portable packages are compiled on x86-64. To package this machine's own build, set PROGRAM"
    have micromamba || fail "the packages' compilers are installed with micromamba, which is missing: put it on the PATH"
    say "installing GCC and glibc 2.17 from conda-forge into $folder"
    # With all that other compilers built.
    rm -rf "$cache/portable"
    logged portable micromamba create -y -p "$folder" --override-channels -c conda-forge "${portable_packages[@]}" ||
        fail "micromamba could not install the compilers; see $cache/logs/portable.log"
    # This GCC would make every program look for libraries in $folder.
    sed -i 's/%{!static:-rpath [^}]*}//' "$folder"/lib/gcc/*/*/specs || fail "cannot edit GCC's specs in $folder"
    printf '%s\n' "${portable_packages[*]}" >"$folder/.stamp"
}

# Rust's own library needs no more than glibc 2.17.
arm64() {
    local target=aarch64-unknown-linux-gnu
    [ -d "$(rustc --print target-libdir --target "$target")" ] || logged rustup rustup target add "$target" ||
        fail "Rust's library for ARM64 is missing. Install with: rustup target add $target"
    have qemu-aarch64 || install_packages qemu-user || fail "the ARM64 program is run with qemu-user. Install with: $advice"
}

# PDF reports embed them. Hanazono has the rare characters of names.
report_font() {
    ls /usr/share/fonts/truetype/{wqy/wqy-microhei.ttc,hanazono/HanaMinB.ttf} >/dev/null 2>&1 ||
        install_packages fonts-wqy-microhei fonts-hanazono ||
        say "PDF reports need Chinese fonts. Install with: $advice"
}

# The packages ship these, since a hospital's server may reach no mirror.
packaged_fonts() {
    ls /usr/share/fonts/truetype/{wqy/wqy-microhei.ttc,droid/DroidSansFallbackFull.ttf,dejavu/DejaVuSans.ttf,hanazono/HanaMinB.ttf} >/dev/null 2>&1 ||
        install_packages fonts-wqy-microhei fonts-droid-fallback fonts-dejavu-core fonts-hanazono ||
        fail "the packages ship fonts for PDF reports. Install with: $advice"
}

# The ledger's peer in measurements.
etcd_server() {
    have etcd && return 0
    install_packages etcd-server || fail "the ledger is measured beside etcd, which is missing. Install with: $advice"
}

# What nodes send is read from the system's own counts.
socket_statistics() {
    have ss && return 0
    install_packages iproute2 || fail "what the core sends is counted by ss, which is missing. Install with: $advice"
}

# Strangers with certificates of their own knock at the core's port; pages are fetched, and processes killed; a hospital is behind a
# web proxy; clocks are set wrong.
small_tools() {
    local missing=()
    have openssl || missing+=(openssl)
    have pdftotext || missing+=(poppler-utils)
    have dciodvfy || missing+=(dicom3tools)
    have dcm2niix || missing+=(dcm2niix)
    have jq || missing+=(jq)
    have curl || missing+=(curl)
    have tinyproxy || missing+=(tinyproxy-bin)
    [ -x /usr/sbin/nginx ] || missing+=(nginx-light)
    have faketime || missing+=(faketime)
    [ -x /bin/kill ] || [ -x /usr/bin/kill ] || missing+=(procps)
    [ ${#missing[@]} = 0 ] && return 0
    install_packages "${missing[@]}" || fail "the tests need ${missing[*]}. Install with: $advice"
}

# promtool, and rsyslog with TLS. Their packages are unpacked and not installed, which would start two services.
monitoring_tools() {
    local folder="$cache/monitoring" packages=(prometheus rsyslog rsyslog-gnutls) file
    "$folder/rsyslogd" -v >/dev/null 2>&1 && [ -f "$folder/.complete" ] && return 0
    if ! have apt-get; then
        have promtool && have rsyslogd && return 0
        fail "the tests need promtool, and rsyslogd with its GnuTLS driver: install them"
    fi
    say "unpacking ${packages[*]} into $folder"
    rm -rf "$folder"
    mkdir -p "$folder/work"
    install_packages libestr0 libfastjson4 libgnutls30 || say "rsyslog needs libraries. If it fails: $advice"
    (cd "$folder/work" && logged monitoring apt-get download "${packages[@]}") ||
        fail "cannot download ${packages[*]}; run 'sudo apt-get update', and see $cache/logs/monitoring.log"
    for file in "$folder"/work/*.deb; do
        dpkg-deb --extract "$file" "$folder/work" || fail "cannot unpack $file"
    done
    mv "$folder/work/usr/bin/promtool" "$folder/work/usr/sbin/rsyslogd" "$folder/" || fail "cannot find promtool and rsyslogd in $folder/work"
    mv "$folder"/work/usr/lib/*-linux-*/rsyslog "$folder/modules" || fail "cannot find rsyslog's modules in $folder/work"
    rm -rf "$folder/work"
    touch "$folder/.complete"
}

# Orthanc and its DICOMweb plugin: the tests' PACS. Installing them would start a service, so
# they are unpacked. Start it as $cache/orthanc/Orthanc, which confines it to loopback.
orthanc_server() {
    local folder="$cache/orthanc" packages=(orthanc orthanc-dicomweb) libraries stamp file
    stamp=$(sha256sum <"$here/bind_loopback.c")
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "$stamp" ] && "$folder/Orthanc" --version >/dev/null 2>&1 && return 0
    have apt-get || fail "the tests need Debian's ${packages[*]}: run them on Debian 12"
    say "unpacking ${packages[*]} into $folder"
    rm -rf "$folder"
    mkdir -p "$folder/work"
    may_install && logged apt as_root apt-get update -q
    mapfile -t libraries < <(apt-get --simulate --no-install-recommends install "${packages[@]}" 2>/dev/null |
        awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
    [ ${#libraries[@]} = 0 ] || install_packages "${libraries[@]}" || fail "Orthanc needs libraries. Install with: $advice"
    (cd "$folder/work" && logged orthanc apt-get download "${packages[@]}") ||
        fail "cannot download ${packages[*]}; run 'sudo apt-get update', and see $cache/logs/orthanc.log"
    for file in "$folder"/work/*.deb; do
        dpkg-deb --extract "$file" "$folder/work" || fail "cannot unpack $file"
    done
    mv "$folder/work/usr/sbin/Orthanc" "$folder/server" || fail "cannot find Orthanc in $folder/work"
    cp -L "$folder/work/usr/share/orthanc/plugins/libOrthancDicomWeb.so" "$folder/" || fail "cannot find the plugin in $folder/work"
    logged orthanc cc -Wall -Werror -shared -fPIC -o "$folder/bind_loopback.so" "$here/bind_loopback.c" ||
        fail "cannot compile tests/bind_loopback.c; see $cache/logs/orthanc.log"
    # shellcheck disable=SC2016 # The script expands them when it runs.
    printf '#!/bin/sh\nLD_PRELOAD="${0%%/*}/bind_loopback.so" exec "${0%%/*}/server" "$@"\n' >"$folder/Orthanc"
    chmod +x "$folder/Orthanc"
    logged orthanc "$folder/Orthanc" --version || fail "Orthanc does not start; see $cache/logs/orthanc.log"
    rm -rf "$folder/work"
    printf '%s\n' "$stamp" >"$folder/.stamp"
}

debian_mirror() {
    # shellcheck disable=SC2016 # APT expands it.
    apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n 1
}

# Downloads packages of Debian unstable, with all that they depend on, into FOLDER/archives. APT uses the system's mirror
# and verifies signatures as usual, but keeps its sources and state in FOLDER, so the system's stay as they are.
download_unstable() { # folder, package...
    local work=$1 mirror
    shift
    [ -n "$(debian_mirror)" ] || { may_install && logged apt as_root apt-get update -q; }
    mirror=$(debian_mirror)
    [ -n "$mirror" ] || fail "APT knows no Debian mirror; run 'sudo apt-get update'"
    mkdir -p "$work"/{lists,archives}/partial "$work/empty"
    touch "$work/status"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror sid main" >"$work/sources.list"
    # The system's hooks would act on the system's caches.
    printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke Post-Invoke-Success >"$work/apt.conf"
    local apt=(apt-get -q -c "$work/apt.conf" -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/empty"
        -o "Dir::State=$work" -o "Dir::State::status=$work/status" -o "Dir::Cache=$work")
    logged unstable "${apt[@]}" update --error-on=any &&
        logged unstable "${apt[@]}" install -y --download-only --no-install-recommends "$@"
}

# The benchmark's peer: the current Orthanc, from Debian unstable. It needs a newer C library, so it is unpacked with
# all its libraries and runs through their loader. Start it as $cache/orthanc-current/Orthanc, which confines it to loopback.
current_orthanc() {
    local folder="$cache/orthanc-current" stamp file
    stamp="$orthanc_version $(cat "$here/bind_loopback.c" "$here/orthanc.sh" | sha256sum)"
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "$stamp" ] && "$folder/Orthanc" --version >/dev/null 2>&1 && return 0
    have apt-get || fail "the benchmark needs Debian's orthanc: run it on Debian 12"
    say "unpacking Orthanc from Debian unstable into $folder"
    rm -rf "$folder"
    download_unstable "$folder/work" orthanc orthanc-dicomweb || fail "cannot download Orthanc; see $cache/logs/unstable.log"
    for file in "$folder"/work/archives/*.deb; do
        dpkg-deb --extract "$file" "$folder/root" || fail "cannot unpack $file"
    done
    cp -L "$folder/root/usr/share/orthanc/plugins/libOrthancDicomWeb.so" "$folder/" || fail "cannot find the plugin in $folder/root"
    logged orthanc cc -Wall -Werror -shared -fPIC -o "$folder/bind_loopback.so" "$here/bind_loopback.c" ||
        fail "cannot compile tests/bind_loopback.c; see $cache/logs/orthanc.log"
    install "$here/orthanc.sh" "$folder/Orthanc"
    logged orthanc "$folder/Orthanc" --version || fail "Orthanc does not start; see $cache/logs/orthanc.log"
    grep -qF " $orthanc_version." "$cache/logs/orthanc.log" ||
        say "Debian unstable no longer has Orthanc $orthanc_version, which the published figures are compared with"
    rm -rf "$folder/work" "$folder"/root/usr/share/{doc,locale,man}
    printf '%s\n' "$stamp" >"$folder/.stamp"
}

# PostgreSQL and its ODBC driver, for the connector's tests. Installing the server would start a service, so it is unpacked.
postgresql_server() {
    local folder="$cache/postgresql" package libraries
    odbcinst -q -d -n 'PostgreSQL Unicode' >/dev/null 2>&1 && have isql || install_packages unixodbc odbc-postgresql ||
        fail "the connector's tests need PostgreSQL's ODBC driver. Install with: $advice"
    [ -f "$folder/.complete" ] && env "$folder"/usr/lib/postgresql/*/bin/postgres --version >/dev/null 2>&1 && return 0
    may_install && logged apt as_root apt-get update -q
    package=$(apt-cache depends postgresql | grep -om1 'postgresql-[0-9]\+') || fail "the tests need Debian's postgresql: run them on Debian 12"
    say "unpacking $package into $folder"
    rm -rf "$folder"
    mkdir -p "$folder"
    mapfile -t libraries < <(apt-get --simulate --no-install-recommends install "$package" 2>/dev/null |
        awk '$1 == "Inst" && $2 ~ /^(lib|tzdata)/ { print $2 }')
    [ ${#libraries[@]} = 0 ] || install_packages "${libraries[@]}" || fail "PostgreSQL needs libraries. Install with: $advice"
    (cd "$folder" && logged postgresql apt-get download "$package" && dpkg-deb --extract ./*.deb .) ||
        fail "cannot download and unpack $package; see $cache/logs/postgresql.log"
    rm -rf "$folder"/*.deb "$folder"/usr/lib/postgresql/*/lib/bitcode "$folder"/usr/share/{doc,locale}
    touch "$folder/.complete"
}

# A toolchain of rustup's minimal profile lacks them.
cargo_tools() {
    cargo fmt --version >/dev/null 2>&1 && cargo clippy --version >/dev/null 2>&1 && return 0
    say "adding rustfmt and clippy to the Rust toolchain"
    have rustup && logged rustup rustup component add rustfmt clippy && return 0
    fail "the tests need cargo fmt and cargo clippy. Install them: rustup component add rustfmt clippy (or Debian's packages rustfmt and rust-clippy)"
}

# A virtual environment with the pinned clients; the stamp holds the requirements that it was made from.
python_clients() {
    local venv="$cache/venv" stamp
    stamp=$({ python3 --version; cat "$here/requirements.txt"; } 2>/dev/null | sha256sum)
    [ "$(cat "$venv/.stamp" 2>/dev/null)" = "$stamp" ] && [ -x "$venv/bin/python" ] && return 0
    if ! python3 -c 'import venv, ensurepip' 2>/dev/null; then
        install_packages python3-venv || fail "the tests need Python with venv. Install with: $advice"
    fi
    say "installing pydicom, pynetdicom, dicomweb-client, hl7, zeep and pyodbc into $venv"
    rm -rf "$venv"
    logged venv python3 -m venv "$venv" || fail "python3 -m venv $venv failed; see $cache/logs/venv.log"
    logged pip "$venv/bin/pip" install --disable-pip-version-check -q -r "$here/requirements.txt" ||
        fail "pip could not install tests/requirements.txt; see $cache/logs/pip.log"
    printf '%s\n' "$stamp" >"$venv/.stamp"
}

# MkDocs, which builds the manual; false if it can't be had. The stamp holds the requirements that were installed.
mkdocs() {
    local venv="$cache/mkdocs" requirements="$here/../packaging/manual/requirements.txt" stamp
    stamp=$({ python3 --version; cat "$requirements"; } 2>/dev/null | sha256sum)
    [ "$(cat "$venv/.stamp" 2>/dev/null)" = "$stamp" ] && [ -x "$venv/bin/python" ] && return 0
    python3 -c 'import venv, ensurepip' 2>/dev/null || install_packages python3-venv ||
        { say "without the manual: it is built with Python. Install with: $advice"; return 1; }
    say "installing MkDocs into $venv"
    rm -rf "$venv"
    if ! { logged mkdocs python3 -m venv "$venv" &&
        logged mkdocs "$venv/bin/pip" install --disable-pip-version-check -q --only-binary :all: -r "$requirements"; }; then
        say "without the manual: pip could not install MkDocs; see $cache/logs/mkdocs.log"
        return 1
    fi
    printf '%s\n' "$stamp" >"$venv/.stamp"
}

# Debian's Node.js is too old.
have_npm() {
    advice="Node.js $node_version or newer, from https://nodejs.org"
    have npm && node -e "process.exit(parseInt(process.versions.node) < $node_version ? 1 : 0)"
}

# npm's `fhir`, for tests/js/validate_fhir.mjs. The stamp holds the version that was installed.
fhir_validator() {
    local folder="$cache/fhir"
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "$fhir_version" ] && [ -d "$folder/node_modules/fhir" ] && return 0
    have_npm || fail "the tests validate FHIR resources with a package from npm. Install $advice"
    say "installing fhir $fhir_version into $folder"
    rm -rf "$folder"
    mkdir -p "$folder"
    logged fhir npm install --prefix "$folder" --no-audit --no-fund --loglevel=error --save-exact "fhir@$fhir_version" ||
        fail "npm could not install fhir $fhir_version; see $cache/logs/fhir.log"
    printf '%s\n' "$fhir_version" >"$folder/.stamp"
}

# The web console, which the program embeds. It is rebuilt only if its sources have changed.
console() {
    local script="$here/../node/console/build.sh"
    "$script" is-current && return 0
    have_npm || fail "the console is built with npm. Install $advice"
    say "building the console (log: $cache/logs/console.log)"
    logged console "$script" build && return 0
    sed -n '/: ERROR: /s|^|node/console/|p' "$cache/logs/console.log" >&2
    fail "cannot build the console; see $cache/logs/console.log"
}

# Installs shellcheck, ruff, mypy, openapi-spec-validator, ESLint and tsc, for tests/lint/run.sh. The stamp holds the versions that were installed.
linters() {
    have shellcheck || install_packages shellcheck || fail "the lint step needs shellcheck. Install with: $advice"
    local folder="$cache/linters" stamp
    stamp=$(cat "$here/lint/requirements.txt" "$here/lint/package.json" | sha256sum)
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "$stamp" ] && return 0
    have_npm || fail "the lint step needs npm. Install $advice"
    python3 -c 'import venv, ensurepip' 2>/dev/null || install_packages python3-venv ||
        fail "the lint step needs Python with venv. Install with: $advice"
    say "installing ruff, mypy, openapi-spec-validator, ESLint and TypeScript into $folder"
    rm -rf "$folder"
    mkdir -p "$folder"
    cp "$here/lint/package.json" "$folder/"
    { logged linters python3 -m venv "$folder/python" &&
        logged linters "$folder/python/bin/pip" install --disable-pip-version-check -q -r "$here/lint/requirements.txt" &&
        logged linters npm install --prefix "$folder" --no-audit --no-fund --loglevel=error; } ||
        fail "cannot install the linters; see $cache/logs/linters.log"
    printf '%s\n' "$stamp" >"$folder/.stamp"
}

# The OHIF viewer's prebuilt pages. Optional: without them a node serves everything but the viewer.
viewer() {
    local target="$cache/ohif/$ohif_version"
    if [ -f "$target/.complete" ]; then
        [ -e "$cache/ohif/current" ] || ln -sfn "$ohif_version" "$cache/ohif/current"
        return 0
    fi
    if ! have_npm; then
        say "without the OHIF viewer: it is fetched with npm. Install $advice"
        return 1
    fi
    say "fetching the OHIF viewer $ohif_version from npm into $target"
    local work="$cache/ohif/.unpack-$$"
    rm -rf "$work" "$target"
    mkdir -p "$work"
    if (cd "$work" && logged ohif npm pack --loglevel=error "@ohif/app@$ohif_version") &&
        tar -xzf "$work"/ohif-app-*.tgz -C "$work" --exclude='*.map' --exclude='package/dist/ort' package/dist package/package.json; then
        mv "$work/package" "$target"
        touch "$target/.complete"
        ln -sfn "$ohif_version" "$cache/ohif/current"
        rm -rf "$work"
        return 0
    fi
    rm -rf "$work"
    say "without the OHIF viewer: npm pack @ohif/app@$ohif_version failed; see $cache/logs/ohif.log"
    return 1
}

# What drives a real browser, the identity provider that it signs in at, and a QR code reader; the stamp names the Node.js that was seen to run it.
playwright() {
    local folder="$cache/playwright" stamp
    stamp="$playwright_version, $axe_version, $oidc_provider_version and $jsqr_version on Node.js $(node --version 2>/dev/null)"
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "$stamp" ] && [ -d "$folder/node_modules/playwright-core" ] && return 0
    have_npm || { left_out browser "they need $advice"; return 1; }
    say "installing playwright-core $playwright_version, axe-core $axe_version, oidc-provider $oidc_provider_version and jsqr $jsqr_version into $folder"
    rm -rf "$folder"
    mkdir -p "$folder"
    logged playwright npm install --prefix "$folder" --no-audit --no-fund --loglevel=error --save-exact \
        "playwright-core@$playwright_version" "axe-core@$axe_version" "oidc-provider@$oidc_provider_version" "jsqr@$jsqr_version" ||
        { left_out browser "npm could not install playwright-core, axe-core, oidc-provider and jsqr; see $cache/logs/playwright.log"; return 1; }
    logged playwright node -e "require('$folder/node_modules/playwright-core')" ||
        { left_out browser "playwright-core does not run on Node.js $(node --version); see $cache/logs/playwright.log"; return 1; }
    printf '%s\n' "$stamp" >"$folder/.stamp"
}

# Why tests can't run is kept for tests/suite.py, which says it again.
left_out() { # which, why
    why=$2
    echo "$2" >"$cache/state/$1-missing"
}

# Everything for the browser's tests; false if something can't be had.
browser() {
    rm -f "$cache/state/browser-missing"
    local packages=()
    have chromium-headless-shell || packages+=(chromium-headless-shell)
    # Patients' names are Chinese: without such a font a screenshot shows boxes and proves nothing.
    { have fc-list && fc-list :lang=zh 2>/dev/null | grep -q .; } || packages+=(fontconfig fonts-wqy-microhei)
    if [ ${#packages[@]} != 0 ] && ! install_packages "${packages[@]}"; then
        left_out browser "missing: ${packages[*]}; install with: $advice"
        return 1
    fi
    viewer || { left_out browser "the OHIF viewer could not be fetched; see above"; return 1; }
    mkdocs || { left_out browser "MkDocs could not be installed; see above"; return 1; }
    playwright
}

# Tests break networks in namespaces of their own, as an ordinary user may where the system allows it; false if it does not.
network() {
    rm -f "$cache/state/network-missing"
    PATH=$PATH:/usr/sbin:/sbin
    { have ip && have tc; } || install_packages iproute2 || { left_out network "iproute2 is missing; install with: $advice"; return 1; }
    logged network unshare --user --map-root-user --net sh -ec 'ip link add hub type bridge
        ip link add port type veth peer name line
        tc qdisc add dev line root tbf rate 1mbit burst 8kb latency 1s' && return 0
    left_out network "this system allows no network namespaces of a user's own: $(tail -n 1 "$cache/logs/network.log")"
    return 1
}

# SeaweedFS, the tests' S3 server; false if it can't be had.
s3() {
    rm -f "$cache/state/s3-missing"
    local folder="$cache/seaweedfs"
    [ "$(cat "$folder/.stamp" 2>/dev/null)" = "$seaweedfs_version" ] && [ -x "$folder/bin/weed" ] && return 0
    have micromamba || { left_out s3 "SeaweedFS is installed with micromamba, which is missing"; return 1; }
    say "installing SeaweedFS $seaweedfs_version from conda-forge into $folder"
    rm -rf "$folder"
    logged seaweedfs micromamba create -y -p "$folder" --override-channels -c conda-forge "seaweedfs=$seaweedfs_version" ||
        { left_out s3 "micromamba could not install SeaweedFS; see $cache/logs/seaweedfs.log"; return 1; }
    printf '%s\n' "$seaweedfs_version" >"$folder/.stamp"
}

# cargo-semver-checks, for tests/api/check.py. Optimising it takes longer than many checks. An interrupted build resumes.
semver_checks() {
    local folder="$cache/api"
    [ "$("$folder/bin/cargo-semver-checks" --version 2>/dev/null)" = "cargo-semver-checks $semver_checks_version" ] && return 0
    say "compiling cargo-semver-checks $semver_checks_version, which takes several minutes (log: $cache/logs/semver-checks.log)"
    RUSTFLAGS='-C opt-level=0 -C debuginfo=0 -C debug-assertions=off' CFLAGS='-O0 -g0' logged semver-checks \
        cargo install --locked --debug --root "$folder" --target-dir "$folder/build" "cargo-semver-checks@$semver_checks_version" ||
        fail "cannot install cargo-semver-checks; see $cache/logs/semver-checks.log"
    rm -rf "$folder/build"
}

lint_tools() { cargo_tools && linters && report_font; }

peers() { dcmtk && small_tools && report_font && python_clients && orthanc_server; }

demo_tools() {
    report_font
    viewer
    { have dcmdump || install_packages dcmtk; } || say "the demo imports files instead of sending them: DCMTK is missing. Install with: $advice"
}

# All other tests run without a browser, namespaces or an S3 server.
test_tools() {
    lint_tools && peers && fhir_validator && monitoring_tools && postgresql_server || exit
    for group in browser network s3; do
        "$group" || say "without the $group tests: $why"
    done
}

# A group that is asked for alone must not pass without its tools.
group_tools() { peers && { "$need" || fail "the $need tests cannot run: $why"; }; }

need=${1:-}
case $need in
compilers) toolchain ;;
# Both halves of `test`, for use side by side after `compilers`.
rocksdb) rocksdb ;;
test-tools) console && test_tools ;;
build) build_tools_and true ;;
lint | demo | test) build_tools_and "${need}_tools" ;;
browser | network) build_tools_and group_tools ;;
install) report_font; viewer || true ;;
web) console && viewer ;;
manual) mkdocs ;;
package) console && viewer && mkdocs && package_tools && packaged_fonts ;;
portable) toolchain && portable_compilers ;;
arm64) arm64 ;;
s3) s3 || fail "there is no S3 server: $why" ;;
postgresql) postgresql_server ;;
fhir) fhir_validator ;;
monitoring) monitoring_tools ;;
orthanc) orthanc_server ;;
bench-gateway) current_orthanc ;;
# pydicom's sample files are seeds, and OpenSSL makes others.
fuzz) toolchain && python_clients && { have openssl || install_packages openssl || fail "openssl is missing. Install with: $advice"; } ;;
api) toolchain && semver_checks ;;
bench) dcmtk ;;
bench-research) { have gdcmanon && have openssl; } || install_packages libgdcm-tools openssl || fail "gdcmanon or openssl is missing. Install with: $advice" ;;
bench-ledger) etcd_server ;;
bench-followers) socket_statistics ;;
*) fail "usage: tests/bootstrap.sh compilers|rocksdb|build|install|web|manual|package|portable|arm64|demo|bench|bench-ledger|bench-followers|bench-gateway|fuzz|api|lint|test|test-tools|browser|network|s3|fhir|monitoring|orthanc|postgresql" ;;
esac
