# shellcheck shell=bash
# The shell in which tests/py/manual_commands.py runs a page of the manual.
#
# A server is a folder of $SCRATCH, and the package's directories are moved into it. All servers share /mnt and the working
# directory. `sudo` and `systemctl` are stand-ins, so file ownership and the unit's sandbox are not tested.
set -eu

# Later commands run on this server.
on() { # name
    server=$SCRATCH/$1
    mkdir -p "$server"/{var/lib,var/backups,var/spool,etc}/tessera
    export TESSERA_DIR=$server/var/lib/tessera
}

relocated() { # text
    sed -E "s#(^|[ =\"'<>])(/(var/(lib|backups|spool)|etc)/tessera)#\1$server\2#g
        s#(^|[ =\"'<>])(/mnt|/usr/share/tessera)#\1$SCRATCH\2#g" <<<"$1"
}

block() { # place, mode, argument, text
    local commands
    commands=$(relocated "$4")
    printf -- '--- %s\n%s\n' "$1" "$4"
    [[ $4 != */usr/share/tessera/sample* ]] || sample
    case $2 in
    test) eval "$commands" ;;
    'append to') printf '\n%s\n' "$commands" >>"$(relocated "$3")" ;;
    background) eval "$commands" >>"$server/journal" 2>&1 & ;;
    *)
        case $2 in
        retry) eventually bash -euc "$commands" ;;
        fails) if bash -euc "$commands"; then exit 1; fi ;;
        run) eval "$commands" ;;
        esac >"$SCRATCH/running" 2>&1
        mv "$SCRATCH/running" "$SCRATCH/output"
        cat "$SCRATCH/output"
        ;;
    esac
}

# The last visible block has printed this text.
printed() { grep -qF -- "$1" "$SCRATCH/output"; }

prints() { # text, command...
    local said
    said=$("${@:2}" 2>&1) || true
    echo "$said"
    [[ $said == *"$1"* ]]
}

eventually() { # command...
    local deadline=$((SECONDS + 90))
    until "$@" >"$SCRATCH/attempt" 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "timed out: $*" | cat "$SCRATCH/attempt" - >&2 && return 1; }
        sleep 0.3
    done
    cat "$SCRATCH/attempt"
}

sudo() {
    [ "$1" != -u ] || shift 2
    "$@"
}
export -f sudo

systemctl() {
    case $* in
    'start tessera' | 'enable --now tessera')
        [ ! -f "$server/pid" ] || ! kill -0 "$(<"$server/pid")" 2>/dev/null || return 0
        tessera node --dir "$server/var/lib/tessera" >>"$server/journal" 2>&1 &
        echo $! >"$server/pid"
        [ ! -f "$TESSERA_DIR/tessera.toml" ] || eventually tessera status >/dev/null
        ;;
    'stop tessera' | 'disable --now tessera') end_node TERM ;;
    'restart tessera') end_node TERM && systemctl start tessera ;;
    daemon-reload) ;;
    *) echo "systemctl $* needs systemd: mark the block as not run" && return 1 ;;
    esac
}

end_node() { # signal
    [ -f "$server/pid" ] || return 0
    kill "-$1" "$(<"$server/pid")" || true
    wait "$(<"$server/pid")" || true
    rm "$server/pid"
}

# The server dies and is replaced by an empty one. Its disk is mounted at /mnt/old.
lose_server() {
    end_node KILL
    rm -rf "$SCRATCH/mnt/old"
    mv "$server" "$SCRATCH/mnt/old"
    on "${server##*/}"
}

# The package's generated patient, examined today so that the studies never become too old to recognise.
sample() {
    [ -d "$share/sample" ] || tessera phantom "$share/sample" --issuer COUNTY-A --patients 1 --slices 8 --today >/dev/null
}

# Creates the node of county-a to county-f without starting it, and goes to its server. Server a has the default ports.
new_node() { # letter, options of init...
    local offset=$((16#$1 - 10))
    on "$1"
    tessera init --site "county-$1" --legal-name "County Hospital ${1^}" --quiet-period-ms 200 \
        --dicom "127.0.0.1:$((11112 + offset))" --http "127.0.0.1:$((8042 + offset))" \
        --peer "127.0.0.1:$((4400 + offset))" --core "127.0.0.1:$((4500 + offset))" "${@:2}" >/dev/null
}

# The hospital county-a runs alone.
given_node() { # options of init...
    new_node a "$@"
    systemctl start tessera
}

# The core nodes county-a, county-b and county-c run.
given_federation() { # options of init...
    local it
    for it in a b c; do
        new_node "$it" "$@"
        tessera ticket --role core --out "$SCRATCH/$it.ticket" >/dev/null
    done
    tessera found --name 'County alliance' --out "$SCRATCH/genesis" "$SCRATCH"/{a,b,c}.ticket >/dev/null
    for it in a b c; do
        on "$it"
        tessera join "$SCRATCH/genesis" >/dev/null
        systemctl start tessera
    done
    for it in c b a; do
        on "$it"
        ready
    done
}

# Waits until this server's node has a certified ledger.
ready() { eventually prints '"certified_at": "' tessera status --json >/dev/null; }

# Stores the sample at county-a, and sets $PATIENT to its resident ID number and $STUDY to a study's UID.
given_studies() {
    sample
    tessera crosswalk "$share/sample/crosswalk.csv" >/dev/null
    tessera import --wait "$share/sample/COUNTY-A" >/dev/null
    PATIENT=$(<"$share/sample/shared_patient")
    STUDY=$(tessera history --id "$PATIENT" | grep -oEm1 '\b[12](\.[0-9]+)+\.[0-9]+')
    export PATIENT STUDY
}

share=$SCRATCH/usr/share/tessera
mkdir -p "$SCRATCH"/{bin,work,mnt/backup} "$share"
ln -s "$PROGRAM" "$SCRATCH/bin/tessera"
cp "$REPOSITORY"/packaging/{nginx.conf,prometheus-alerts.yml} "$share/"
cd "$SCRATCH/work"
on a
