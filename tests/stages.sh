#!/usr/bin/env bash
# Makes targets in turn until one fails, then prints the time of each and the slowest tests: `stages.sh STAGE...`.
#
# A stage `a+b` makes `b` at low priority beside `a`, to use the processors that `a` leaves idle.
set -uo pipefail
cache=${TESSERA_CACHE:-$HOME/.cache/tessera}
junit=$cache/junit.xml
table=

row() { table+=$(printf '%4d:%02d  %s' $(($1 / 60)) $(($1 % 60)) "$2")$'\n'; }

report() {
    row "$SECONDS" total
    printf '\nTime per stage (minutes:seconds)\n%s' "$table"
    [ -f "$junit" ] || return 0
    printf '\nSlowest tests (seconds; all are in %s)\n' "$junit"
    sed -n 's/.*<testcase name="\([^"]*\)" classname="\([^"]*\)".* time="\([0-9]*\).*/\3 \2 \1/p' "$junit" |
        sort -rn | awk 'NR <= 10 { printf "%7d  %s %s\n", $1, $2, $3 }'
}

run() { # target, command prefix...
    "${@:2}" make --no-print-directory "$1" </dev/null
}

rm -f "$junit"
trap report EXIT
for stage in "$@"; do
    start=$SECONDS
    if [[ $stage = *+* ]]; then
        # A pipeline, because an interrupt does not reach a background job.
        { run "${stage#*+}" nice -n 10 >&3 | run "${stage%+*}"; } 3>&1
    else
        run "$stage"
    fi
    status=$?
    row $((SECONDS - start)) "$stage"
    [ "$status" = 0 ] || exit "$status"
done
