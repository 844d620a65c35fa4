#!/bin/sh
# Verifies the signature of report.txt, its certificate chain and its time stamp with OpenSSL 3: `sh verify.sh`.
# 用 OpenSSL 3 验证 report.txt 的签名、证书链和时间戳：sh verify.sh
set -eu
cd "$(dirname "$0")"
at=$(cat valid-at.txt)
id=distid:1234567812345678

if [ -f sm2-value.der ]; then
    # OpenSSL reads no SM2 container, so its signed parts are checked.
    signed=report.txt
    if [ -f sm2-attributes.der ]; then
        signed=sm2-attributes.der
        digest=$(openssl dgst -sm3 -r report.txt)
        openssl asn1parse -inform DER -in "$signed" | grep -A2 ':messageDigest' | grep -qi ":${digest%% *}\$" ||
            { echo 'report.txt was changed / 报告内容已被改动' >&2; exit 1; }
    fi
    openssl pkeyutl -verify -certin -inkey certificate-0.pem -rawin -digest sm3 -pkeyopt "$id" \
        -in "$signed" -sigfile sm2-value.der
else
    openssl cms -verify -binary -inform DER -in signature.p7s -content report.txt \
        -nointern -certfile certificate-0.pem -noverify -out /dev/null
fi

# One link at a time, because OpenSSL applies the SM2 identifier only to a chain's first certificate.
n=0
while [ -f "certificate-$((n + 1)).pem" ]; do
    set --
    if openssl x509 -in "certificate-$n.pem" -noout -text | grep -q SM2-with-SM3; then set -- -vfyopt "$id"; fi
    openssl verify "$@" -attime "$at" -partial_chain -trusted "certificate-$((n + 1)).pem" "certificate-$n.pem"
    n=$((n + 1))
done

if [ -f timestamp-rsa.tst ]; then
    openssl ts -verify -data signature.p7s -token_in -in timestamp-rsa.tst \
        -attime "$at" -partial_chain -CAfile timestamp-root.pem
    openssl ts -reply -token_in -in timestamp-rsa.tst -token_out -text | grep 'Time stamp'
elif [ -f timestamp-sm2.tst ]; then
    echo 'NOT CHECKED: OpenSSL cannot verify an SM2 time stamp / 未验证 SM2 时间戳'
fi

echo 'Confirm these certificates, and that none was revoked, with their authority / 请向认证机构核实以下证书及其吊销状态：'
for certificate in certificate-0.pem "certificate-$n.pem" timestamp-root.pem; do
    [ ! -f "$certificate" ] || openssl x509 -in "$certificate" -noout -subject -nameopt utf8 -fingerprint -sha256
done
