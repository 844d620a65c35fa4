#!/bin/sh
# Stops the service before the program is removed.
set -eu
if [ "$1" = remove ] && [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
    # Old versions lack --now.
    systemctl disable tessera.service
    systemctl stop tessera.service
fi
