#!/bin/sh
# Stops the service before the program is removed.
set -eu
if [ "$1" = remove ] && [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
    systemctl disable --now tessera.service
fi
