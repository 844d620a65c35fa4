#!/bin/sh
# Creates the service's user and directories, unless they exist. The .deb runs it; after unpacking the tarball, root does.
set -eu
root=${DPKG_ROOT:-}

account() { if [ -n "$root" ]; then grep '^tessera:' "$root/etc/passwd"; else getent passwd tessera; fi; }

account >/dev/null || useradd ${root:+--prefix "$root"} --system --user-group --no-create-home \
    --home-dir /var/lib/tessera --shell /usr/sbin/nologin --comment 'Tessera node' tessera
user=$(account | cut -d: -f3)
group=$(account | cut -d: -f4)

directory() { # path, mode, owner
    [ -e "$root$1" ] || install -d -m "$2" -o "$3" -g "$group" "$root$1"
}
directory /var/lib/tessera 0700 "$user"
directory /var/backups/tessera 0700 "$user"
directory /var/spool/tessera 2770 "$user"
directory /etc/tessera 0750 0
