#!/usr/bin/env bash
# Runs a black-box test so that no new day begins in its first minutes: `same-day.sh MINUTES COMMAND...`.
#
# Nodes, browsers and other makers' servers all read the real clock. So a test that would meet one of the hours below
# waits until that has passed. .config/nextest.toml gives the minutes. TESSERA_ANY_HOUR=1 starts the test at once.
set -eu

DAY_SECONDS=86400
UTC_HOURS=(
    0  # Quotas and lookup budgets begin again.
    16 # Midnight in China ends today's lists, and sometimes the month and the year.
    18 # Scheduled backups are due by default.
)

needed_seconds=$(($1 * 60))
shift
if [ -z "${TESSERA_ANY_HOUR:-}" ]; then
    now=$(date +%s)
    for hour in "${UTC_HOURS[@]}"; do
        seconds_left=$((DAY_SECONDS - (now - hour * 3600) % DAY_SECONDS))
        if [ "$seconds_left" -le "$needed_seconds" ]; then
            echo "waiting $seconds_left s until $hour:00 UTC has passed; TESSERA_ANY_HOUR=1 skips this" >&2
            sleep "$((seconds_left + 1))"
        fi
    done
fi
# The machine's own time zone would add another midnight.
TZ=UTC exec "$@"
