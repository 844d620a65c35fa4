#!/usr/bin/env bash
# `bench-off-site.sh PROGRAM [OPTION...]` runs `tessera bench off-site` against SeaweedFS on loopback, or without it,
# against a directory.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
program=$1
shift
"$here/bootstrap.sh" s3 || exec "$program" bench off-site "$@"
folder=$(mktemp -d)
# The ports stay bound, without listening, until this script ends, so that the kernel assigns them to nobody else.
coproc python3 -c 'import socket, sys
held = [socket.socket() for _ in range(8)]
for it in held:
    it.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    it.bind(("127.0.0.1", 0))
print(*[it.getsockname()[1] for it in held], flush=True)
sys.stdin.read()'
read -ra ports <&"${COPROC[0]}"
"$here/s3-server.sh" "$folder" "${ports[@]}" >"$folder/log" 2>&1 &
server=$!
trap 'kill -KILL "$server"; wait "$server" 2>/dev/null || true; rm -rf "$folder"' EXIT
endpoint=http://127.0.0.1:${ports[0]}
request=(curl --silent --noproxy '*' --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused)
"${request[@]}" "$endpoint" || { tail "$folder/log" >&2; exit 1; }
"${request[@]}" --fail --show-error --aws-sigv4 aws:amz:us-east-1:s3 --user "tester:$(cat "$folder/secret")" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X PUT --data ready "$endpoint/images/ready"
cat >"$folder/target.toml" <<END
[[off_site]]
name = "bench"
endpoint = "$endpoint"
bucket = "images"
access_key_id = "tester"
secret_key_file = "$folder/secret"
END
"$program" bench off-site --target "$folder/target.toml" "$@"
