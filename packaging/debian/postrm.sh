#!/bin/sh
# Even a purge keeps the images, keys and backups, and the user who owns them.
set -eu
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
if [ "$1" = purge ]; then
    echo "The user tessera, /var/lib/tessera, /var/backups/tessera, /var/spool/tessera and /etc/tessera were kept."
fi
