#!/usr/bin/env bash
# Installs the database connector and the test authority below a prefix: `connector.sh PREFIX`.
set -euo pipefail
source=$(dirname "$0")/../node/connector
target=${1:?name the prefix}/share/tessera/connector
install -D -m 644 -t "$target" "$source"/*.py "$source"/*.toml
chmod 755 "$target/tessera_connector.py"
mkdir -p "$1/bin"
ln -sfn ../share/tessera/connector/tessera_connector.py "$1/bin/tessera-connector"
install -D -m 755 -t "$1/share/tessera" "$source/../authority/test_authority.py"
