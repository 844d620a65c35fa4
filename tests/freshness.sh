#!/usr/bin/env bash
# Runs a cargo command so that contents, not file times, decide what is recompiled: `freshness.sh cargo ARGS...`.
#
# Clones share CARGO_TARGET_DIR, and cargo takes an artifact for fresh if it is newer than its sources. So the hash and
# time of every source are recorded after the command. Before the next one, in any clone, a source with the recorded
# content gets the recorded time, and any other becomes newer than all artifacts. What was compiled in between, by
# plain cargo, has unknown sources and is discarded.
set -euo pipefail
root=$(pwd -P)
target=${CARGO_TARGET_DIR:?names the build directory}
record=$target/sources.tsv
mkdir -p "$target"
exec 9>"$record.lock"
flock -n 9 || { echo "Waiting for another build in $target" >&2 && flock 9; }
# The Makefile's TESSERA_CHECKOUT.
[ "$(readlink "$target/checkout")" = "$root" ] || ln -sfn "$root" "$target/checkout"

# Applies a find action to what cargo may read. Large files are data.
sources() {
    find . \( -name .git -o -name target -o -name node_modules -o -name __pycache__ -o -samefile "$target" \) -prune \
        -o -size -8M -readable "$@"
}

# Prints the path, time and content of each source. A folder's content is its listing, which build scripts watch. A
# file that compiles in the clone's location differs from clone to clone.
describe() {
    awk -F '\t' -v root="$root" '
        FNR == 1 { part++ }
        part == 1 { content[substr($0, 43)] = substr($0, 1, 40) }
        part == 2 && $0 != "" { content[$0] = content[$0] root }
        part == 3 { time[$1] = $2; content[$3] = content[$3] "/" $4 }
        END { for (path in time) print path "\t" time[path] "\t" content[path] }
    ' <(sources -type f -exec sha1sum {} +) \
        <(echo && sources -name '*.rs' -exec grep -lF 'env!("CARGO_MANIFEST_DIR")' {} +) \
        <(sources -printf '%p\t%T@\t%h\t%f\n' | LC_ALL=C sort)
}

# Makes cargo recompile those of our artifacts that have a bookkeeping file that matches a find expression.
discard() {
    (cd "$target" && find . \( -name out -o -name incremental -o -name doc \) -prune -o -path '*/tessera-*' -type f "$@" \
        -printf '%h\0' | sort -zu | xargs -0 rm -rf)
}

restore_times() {
    describe | awk -F '\t' -v recorded_at="$(stat -c %.9Y "$record")" '
        NR == FNR { time[$1] = $2; content[$1] = $3; next }
        $1 in time && content[$1] == $3 { if (time[$1] "" != $2 "") print "@" time[$1] "\t" $1; next }
        $2 <= recorded_at + 0 { print "now\t" $1 }
    ' "$record" - | while IFS=$'\t' read -r time path; do touch -ch -d "$time" "$path"; done
}

if [ -f "$record" ] && [ -f "$record.clone" ]; then
    discard -name invoked.timestamp -newer "$record"
    # Cargo remembers a source outside the artifact's package by its absolute path, which names the other clone's file.
    previous=$(cat "$record.clone")
    [ "$previous" = "$root" ] || discard -name 'dep-*' -exec grep -qF "$previous/" {} \;
    restore_times
else
    discard -name invoked.timestamp
fi

save() {
    describe >"$record.new"
    printf '%s\n' "$root" >"$record.clone"
    mv "$record.new" "$record"
}
trap save EXIT
"$@" 9>&-
