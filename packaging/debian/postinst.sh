#!/bin/sh
# Prepares the service, and restarts it after an upgrade. It is not enabled: a node must be created first.
set -eu
[ "$1" = configure ] || exit 0
"${DPKG_ROOT:-}/usr/share/tessera/create-user.sh"
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart tessera.service
fi
if [ ! -e "${DPKG_ROOT:-}/var/lib/tessera/tessera.toml" ]; then
    echo "Create a node and start it / 创建并启动节点:"
    echo "  sudo -u tessera tessera init --dir /var/lib/tessera --site SITE --legal-name 'NAME' --host ADDRESS"
    echo "  sudo systemctl enable --now tessera"
    echo "To restore a node, skip these commands / 如要恢复原有节点，请勿执行以上命令"
    echo "Manual: /usr/share/tessera/manual/index.html"
    echo "使用手册：/usr/share/tessera/manual/zh/index.html"
fi
