#!/usr/bin/env python3
"""A certificate authority, signature server and time-stamp server for trying Tessera's certificate signatures.

It keeps its keys unprotected and signs for whoever asks. Never approve its roots in a real alliance.
It needs OpenSSL 3.
"""

import argparse
import base64
import hashlib
import json
import os
import re
import ssl
import subprocess
import sys
import tempfile
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

SM2_ID = "distid:1234567812345678"
EXPERT = re.compile(r"\w[\w.@-]*@[\w.-]+")
CONFIG = """\
[ca]
default_ca = issuing
[issuing]
database = index.txt
new_certs_dir = issued
rand_serial = yes
unique_subject = no
default_startdate = 200101000000Z
default_enddate = 491231000000Z
default_crl_days = 7
policy = names
[names]
commonName = supplied
[authority]
basicConstraints = critical, CA:true
keyUsage = critical, keyCertSign, cRLSign
[doctor]
keyUsage = critical, digitalSignature, nonRepudiation
[stamp]
keyUsage = critical, digitalSignature
extendedKeyUsage = critical, timeStamping
[tsa]
default_tsa = stamping
[stamping]
serial = stamp.serial
signer_cert = stamp.pem
signer_key = stamp.key
signer_digest = sha256
default_policy = 2.999.1
digests = sha256, sha384, sha512, sm3
ess_cert_id_alg = sha256
"""
# Encoded OIDs.
GM_DATA = bytes.fromhex("060a2a811ccf550601040201")
GM_SIGNED_DATA = bytes.fromhex("060a2a811ccf550601040202")
SM2_SIGNATURE = bytes.fromhex("06092a811ccf5501822d01")
SM3 = bytes.fromhex("06082a811ccf55018311")
CONTENT_TYPE = bytes.fromhex("06092a864886f70d010903")
MESSAGE_DIGEST = bytes.fromhex("06092a864886f70d010904")
INTEGER, OCTETS, SEQUENCE, SET, FIELD = 0x02, 0x04, 0x30, 0x31, 0xA0


def openssl(words: str, *more: str, data: bytes = b"") -> bytes:
    # Some commands need to know their input's size, so it is a file.
    with tempfile.TemporaryFile() as source:
        source.write(data)
        source.seek(0)
        done = subprocess.run(["openssl", *words.split(), *more], stdin=source, capture_output=True)
    if done.returncode:
        raise ValueError(done.stderr.decode(errors="replace"))
    return done.stdout


def der(tag: int, *parts: bytes) -> bytes:
    size = sum(map(len, parts))
    digits = size.to_bytes((size.bit_length() + 7) // 8, "big")
    length = bytes([size]) if size < 0x80 else bytes([0x80 + len(digits)]) + digits
    return bytes([tag]) + length + b"".join(parts)


def certificate(name: str) -> bytes:
    return ssl.PEM_cert_to_DER_cert(Path(f"{name}.pem").read_text())


def issuer_of(expert: str) -> str:
    return Path(f"{expert}.issuer").read_text()


def title(authority: str) -> str:
    return f"Tessera TEST {authority}"


def as_authority(name: str, words: str, data: bytes = b"") -> bytes:
    hashing = f"-md sm3 -sigopt {SM2_ID}" if name.startswith("sm2") else "-md sha256"
    return openssl(f"ca -config openssl.cnf -batch -cert {name}.pem -keyfile {name}.key {hashing} {words}", data=data)


def certify(name: str, subject: str, issuer: str, kind: str) -> None:
    openssl(f"genpkey -algorithm {issuer[:3]} -out {name}.key")
    request = openssl(f"req -new -utf8 -key {name}.key -subj", f"/CN={subject}")
    words = f"-in /dev/stdin -notext -extensions {kind} -out {name}.pem"
    as_authority(issuer, f"{words} -selfsign" if name == issuer else words, request)


def found() -> None:
    Path("issued").mkdir(exist_ok=True)
    Path("index.txt").touch()
    Path("openssl.cnf").write_text(CONFIG)
    trust = "# A test authority. Never approve this in a real alliance.\n"
    for root, issuer in [("rsa-root", "rsa-issuer"), ("sm2-root", "sm2-issuer")]:
        certify(root, title(root), root, "authority")
        certify(issuer, title(issuer), root, "authority")
        trust += f"\n[[root]]\ncertificate = '''\n{Path(f'{root}.pem').read_text()}'''\n"
    certify("stamp", title("time"), "rsa-root", "stamp")
    Path("trust.toml").write_text(trust)


def issue(expert: str, name: str, algorithm: str) -> None:
    if not Path("trust.toml").exists():
        found()
    certify(expert, name, f"{algorithm}-issuer", "doctor")
    Path(f"{expert}.issuer").write_text(f"{algorithm}-issuer")
    fingerprint = hashlib.sha256(certificate(expert)).hexdigest()
    with open("trust.toml", "a", encoding="utf-8") as trust:
        trust.write(f"\n[[signer]]\nexpert = '{expert}'\nsha256 = '{fingerprint}'\n")
    print(f"Propose {Path('trust.toml').resolve()} as the document signature-trust.")


def sign_sm2(expert: str, content: bytes, with_attributes: bool) -> bytes:
    """Builds the container of GB/T 35275, which OpenSSL does not know."""
    digest = der(OCTETS, openssl("dgst -sm3 -binary", data=content))
    attributes = der(SEQUENCE, CONTENT_TYPE, der(SET, GM_DATA)) + der(SEQUENCE, MESSAGE_DIGEST, der(SET, digest))
    signed = der(SET, attributes) if with_attributes else content
    value = openssl(f"dgst -sm3 -sign {expert}.key -sigopt {SM2_ID}", data=signed)
    _version, serial, _algorithm, issuer, *_ = fields(fields(certificate(expert))[0])
    version, sm3 = der(INTEGER, b"\1"), der(SEQUENCE, SM3)
    head = version + der(SEQUENCE, issuer, serial) + sm3 + (der(FIELD, attributes) if with_attributes else b"")
    signer = der(SEQUENCE, head, der(SEQUENCE, SM2_SIGNATURE), der(OCTETS, value))
    chain = der(FIELD, certificate(expert), certificate("sm2-issuer"))
    data = der(SEQUENCE, version, der(SET, sm3), der(SEQUENCE, GM_DATA), chain, der(SET, signer))
    return der(SEQUENCE, GM_SIGNED_DATA, der(FIELD, data))


def fields(sequence: bytes) -> list[bytes]:
    listing = openssl("asn1parse -inform DER", data=sequence)
    places = re.findall(rb"^ *(\d+):d=1 +hl=(\d+) l= *(\d+)", listing, re.MULTILINE)
    return [sequence[int(at) :][: int(head) + int(size)] for at, head, size in places]


def sign(expert: str, content: bytes, with_attributes: bool = True) -> bytes:
    if issuer_of(expert) == "sm2-issuer":
        return sign_sm2(expert, content, with_attributes)
    words = f"cms -sign -binary -outform DER -signer {expert}.pem -inkey {expert}.key -certfile rsa-issuer.pem"
    return openssl(words if with_attributes else f"{words} -noattr", data=content)


def revocation_list(expert: str) -> bytes:
    return openssl("crl -outform DER", data=as_authority(issuer_of(expert), "-gencrl"))


def stamp(request: bytes) -> bytes:
    return openssl("ts -reply -config openssl.cnf -queryfile /dev/stdin", data=request)


def answer(body: bytes) -> tuple[int, bytes]:
    """The signature port. A hospital's adapter calls its vendor here, and answers 202 until the doctor confirms."""
    call = json.loads(body)
    expert = f"{call['user']}@{call['site']}".lower()
    if not EXPERT.fullmatch(expert) or not Path(f"{expert}.issuer").exists():
        return 403, b"{}"
    if Path("hold").exists():
        return 202, b"{}"
    parts = sign(expert, base64.b64decode(call["content"])), revocation_list(expert)
    signature, crl = (base64.b64encode(it).decode() for it in parts)
    return 200, json.dumps({"signature": signature, "crls": [crl]}).encode()


class Handler(BaseHTTPRequestHandler):
    timeout = 10

    def do_POST(self) -> None:
        is_stamp = self.path == "/timestamp"
        try:
            body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
            status, reply = (200, stamp(body)) if is_stamp else answer(body)
        except (ValueError, KeyError, TypeError):
            status, reply = 400, b""
        self.send_response(status)
        self.send_header("Content-Type", "application/timestamp-reply" if is_stamp else "application/json")
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)


def serve(port: int) -> None:
    server = HTTPServer(("127.0.0.1", port), Handler)
    url = f"http://127.0.0.1:{server.server_port}"
    print(f"[signature]\nurl = '{url}/sign'\ntimestamp_url = '{url}/timestamp'", flush=True)
    server.serve_forever()


def expert_name(text: str) -> str:
    if not EXPERT.fullmatch(text):
        raise argparse.ArgumentTypeError("write an expert as USER@SITE")
    return text.lower()


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", type=Path, default=Path("test-authority"), help="where it keeps its files")
    commands = parser.add_subparsers(dest="command", required=True)
    issuing = commands.add_parser("issue", help="issue a doctor's certificate, and add it to trust.toml")
    issuing.add_argument("--name", help="the doctor's name")
    issuing.add_argument("--algorithm", choices=["sm2", "rsa"], default="sm2")
    commands.add_parser("serve", help="answer a node on this machine").add_argument("--port", type=int, default=8470)
    revoking = commands.add_parser("revoke", help="revoke a doctor's certificate")
    listing = commands.add_parser("crl", help="write the revocation list that covers a doctor's certificate")
    signing = commands.add_parser("sign", help="sign standard input")
    signing.add_argument("--no-attributes", action="store_true")
    commands.add_parser("stamp", help="answer the RFC 3161 request on standard input")
    for command in issuing, revoking, listing, signing:
        command.add_argument("expert", type=expert_name, metavar="USER@SITE")
    return parser.parse_args()


def main() -> None:
    call, write, read = arguments(), sys.stdout.buffer.write, sys.stdin.buffer.read
    call.dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    os.chdir(call.dir)
    match call.command:
        case "issue":
            issue(call.expert, call.name or call.expert, call.algorithm)
        case "serve":
            serve(call.port)
        case "revoke":
            as_authority(issuer_of(call.expert), f"-revoke {call.expert}.pem")
        case "crl":
            write(revocation_list(call.expert))
        case "sign":
            write(sign(call.expert, read(), not call.no_attributes))
        case "stamp":
            write(stamp(read()))


if __name__ == "__main__":
    try:
        main()
    except (OSError, ValueError) as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        pass
