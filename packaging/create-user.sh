#!/bin/sh
# Creates the service's user and directories, unless they exist. The .deb and the .rpm run it;
# after unpacking the tarball, root does.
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
directory /etc/tessera/keys 0700 "$user"

# Before version 239 systemd does not know @system-service, so the unit's filter would refuse almost every system call.
[ -z "$root" ] || exit 0
systemd=$(systemctl --version 2>/dev/null | sed -n '1s/^systemd \([0-9]*\).*/\1/p')
override=/etc/systemd/system/tessera.service.d/old-systemd.conf
if [ "${systemd:-239}" -lt 239 ]; then
    mkdir -p "${override%/*}"
    printf '[Service]\nSystemCallFilter=\n' >"$override"
    echo "With systemd $systemd the service runs without its system call filter; see $override."
else
    rm -f "$override"
fi
