#!/usr/bin/env bash
# Starts the Orthanc that `bootstrap.sh bench-gateway` has unpacked beside its copy of this script, with its own libraries.
set -eu
folder=$(cd "$(dirname "$0")" && pwd)
loaders=("$folder"/root/usr/lib/*-linux-*/ld-linux*.so.*)
libraries=${loaders[0]%/*}
dictionaries=("$folder"/root/usr/share/*dcmtk*/{dicom,private}.dic)
DCMDICTPATH=$(IFS=: && echo "${dictionaries[*]}") GCONV_PATH="$libraries/gconv" \
    exec "${loaders[0]}" --library-path "$libraries:$folder/root/usr/lib" --preload "$folder/bind_loopback.so" \
    "$folder/root/usr/sbin/Orthanc" "$@"
