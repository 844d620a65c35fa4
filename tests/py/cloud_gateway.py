"""A cloud's gateway that wants a client certificate and a token: `cloud_gateway.py PORT ORTHANC_PORT FOLDER`.

It creates `cloud.pem` and `cloud.key` in FOLDER, which serve both sides, and passes GET requests on to Orthanc.
"""

import ssl
import subprocess
import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

CERTIFICATE = (
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cloud -keyout cloud.key"
    " -out cloud.pem -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE"
)


class Gateway(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        if self.headers["Authorization"] != "Bearer right":
            self.send_error(401)
            return
        orthanc = HTTPConnection("127.0.0.1", int(sys.argv[2]))
        orthanc.request("GET", self.path, headers={"Accept": self.headers["Accept"]})
        answer = orthanc.getresponse()
        body = answer.read()
        orthanc.close()
        self.send_response(answer.status)
        self.send_header("Content-Type", answer.getheader("Content-Type", ""))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def main() -> None:
    folder = Path(sys.argv[3])
    subprocess.run(CERTIFICATE.split(), cwd=folder, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "cloud.pem", folder / "cloud.key")
    context.load_verify_locations(folder / "cloud.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Gateway)
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    print("listening", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
