"""An OpenID Connect provider that signs anybody in: `identity_provider.py PORT FOLDER`.

A code is `USER.NONCE`. A user whose name starts with `refresh` gets rotating refresh tokens, and is never refused at
userinfo. `plain` can use neither. The file FOLDER/USER holds `blocked` or `down`, and FOLDER/USER.asked counts checks.
"""

import base64
import hmac
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

PORT, FOLDER = int(sys.argv[1]), Path(sys.argv[2])
ISSUER = f"http://127.0.0.1:{PORT}"
METADATA = {
    "issuer": ISSUER,
    "jwks_uri": f"{ISSUER}/keys",
    "response_types_supported": ["code"],
    "subject_types_supported": ["public"],
    "id_token_signing_alg_values_supported": ["HS256"],
} | {f"{name}_endpoint": f"{ISSUER}/{name}" for name in ("authorization", "token", "userinfo")}
latest: dict[str, str] = {}


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def id_token(user: str, nonce: str) -> str:
    now = int(time.time())
    claims = {"iss": ISSUER, "aud": "tessera", "iat": now, "exp": now + 600, "nonce": nonce, "sub": user}
    claims |= {"preferred_username": user, "groups": ["doctors"]}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return f"{signed}.{encoded(hmac.digest(b'secret', signed.encode(), 'sha256'))}"


def status_of(user: str) -> int:
    with (FOLDER / f"{user}.asked").open("a") as asked:
        asked.write(".")
    file = FOLDER / user
    return {"blocked": 401, "down": 503}.get(file.read_text(), 200) if file.exists() else 200


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: object) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body if status == 200 else {"error": "invalid_grant"}).encode())

    def do_GET(self) -> None:
        user = self.headers.get("Authorization", "").removeprefix("Bearer ")
        if self.path != "/userinfo":
            self.answer(200, {"keys": []} if self.path == "/keys" else METADATA)
        elif user == "plain":
            self.answer(401, None)
        else:
            self.answer(200 if user.startswith("refresh") else status_of(user), {"sub": user})

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        user, nonce = (form.get("code") or form["refresh_token"]).split(".")
        status = status_of(user) if form.get("refresh_token") == latest.get(user) else 400
        tokens = {"access_token": user, "expires_in": 600, "id_token": id_token(user, nonce)}
        if status == 200 and user.startswith("refresh"):
            tokens["refresh_token"] = latest[user] = f"{user}.{time.monotonic_ns()}"
        self.answer(status, tokens)


server = HTTPServer(("127.0.0.1", PORT), Handler)
print("listening", flush=True)
server.serve_forever()
