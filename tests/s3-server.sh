#!/usr/bin/env bash
# Runs SeaweedFS as an S3 server on loopback: `s3-server.sh FOLDER S3_PORT SEVEN_MORE_PORTS... [OPTION...]`.
# The access key is `tester`, and its secret is written to FOLDER/secret.
set -eu
weed=${TESSERA_CACHE:-$HOME/.cache/tessera}/seaweedfs/bin/weed
[ -x "$weed" ] || { echo "$weed is missing: run tests/bootstrap.sh s3" >&2; exit 1; }
cd "$1"
mkdir -p data
echo 'Test/Secret+1' >secret
printf '{"identities": [{"name": "tester", "actions": ["Admin", "Read", "Write", "List"],
    "credentials": [{"accessKey": "tester", "secretKey": "%s"}]}]}' "$(cat secret)" >identities.json
exec "$weed" -logtostderr server -dir=data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
    -master.peers=none -master.volumeSizeLimitMB=1024 -volume.max=100 -volume.minFreeSpace=256MiB -volume.preStopSeconds=0 \
    -s3 -s3.config=identities.json -s3.port.iceberg=0 -s3.localSocket=s3.sock -filer.localSocket=filer.sock \
    -s3.port="$2" -s3.port.grpc="$3" -master.port="$4" -master.port.grpc="$5" \
    -volume.port="$6" -volume.port.grpc="$7" -filer.port="$8" -filer.port.grpc="$9" "${@:10}"
