"""Posts rows to the node. It uses no web proxy and follows no redirect, so the token goes nowhere else."""

import json
import re
import ssl
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path

from messages import Problem, Refused, from_node, text
from settings import Settings, read_text

TIMEOUT_SECONDS = 60
ANSWER_BYTES_MAX = 1 << 20
# The node may drop the connection over a larger body, which would look like an outage.
ROW_BYTES_MAX = 60 << 10
REPORT_BYTES_MAX = 16 << 20
# Any other failure concerns all rows.
ROW_STATUSES = (400, 409, 413, 422, 500, 503)


class Trust:
    """The authorities and pinned certificates in a PEM or DER file, or else the system's authorities."""

    def __init__(self, file: Path | None) -> None:
        self.pins: list[bytes] = []
        try:
            if file:
                data = file.read_bytes()
                blocks = re.findall(rb"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----", data)
                self.pins = [ssl.PEM_cert_to_DER_cert(block.decode()) for block in blocks] or [data]
            self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT) if file else ssl.create_default_context()
            for pin in self.pins:
                self.tls.load_verify_locations(cadata=pin)
                self.tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        except (OSError, ValueError) as error:
            raise Problem(f"cannot read {file}: {error}", f"无法读取 {file}：{error}") from None

    def connect(self, host: str) -> HTTPSConnection:
        """Only a pinned certificate need not name the host."""
        connection = HTTPSConnection(host, context=self.tls, timeout=TIMEOUT_SECONDS)
        try:
            connection.connect()
        except ssl.SSLCertVerificationError:
            self.tls.check_hostname = False
            connection.connect()
            if connection.sock.getpeercert(binary_form=True) not in self.pins:
                connection.close()
                raise
        finally:
            self.tls.check_hostname = True
        return connection


class Client:
    def __init__(self, settings: Settings) -> None:
        self.url, file = settings.url, settings.token_file
        self.token = read_text(file).strip()
        if not re.fullmatch(r"[!-~]+", self.token):
            raise Problem(f"{file} must hold only the token", f"{file} 中应只包含令牌")
        self.ca_file = settings.ca_file
        self.trust = Trust(self.ca_file) if self.url.scheme == "https" else None

    def connect(self) -> HTTPConnection:
        if not self.trust:
            return HTTPConnection(self.url.netloc, timeout=TIMEOUT_SECONDS)
        if self.ca_file:
            # A half-written file leaves the previous certificates in use.
            with suppress(Problem):
                self.trust = Trust(self.ca_file)
        return self.trust.connect(self.url.netloc)

    def post(self, kind: str, body: bytes) -> tuple[int, bytes]:
        host = self.url.netloc
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        try:
            with closing(self.connect()) as connection:
                connection.request("POST", f"{self.url.path.rstrip('/')}/api/v1/intake/{kind}", body, headers)
                response = connection.getresponse()
                return response.status, response.read(ANSWER_BYTES_MAX)
        except ssl.SSLCertVerificationError as error:
            raise Problem(
                f"cannot reach the node at {host}: {error}; put its present, unexpired certificate in node.ca_file",
                f"无法连接节点 {host}：{error}；请把节点现用且未过期的证书放入 node.ca_file",
            ) from None
        except (OSError, HTTPException) as error:
            raise Problem(f"cannot reach the node at {host}: {error}", f"无法连接节点 {host}：{error}") from None

    def send(self, kind: str, row: dict[str, object]) -> list[str]:
        """Returns the node's warnings."""
        body = json.dumps(row, ensure_ascii=False).encode()
        if len(body) > (limit := REPORT_BYTES_MAX if kind == "reports" else ROW_BYTES_MAX):
            raise Refused(f"the row exceeds {limit >> 10} KiB", f"该行超过 {limit >> 10} KiB")
        status, data = self.post(kind, body)
        try:
            answer = json.loads(data)
            if status == 200 and answer["outcome"] == "outdated":
                return [text("the node has a later state of this row", "节点已有该行更新的版本")]
            if status == 200:
                return [from_node(warning) for warning in answer["warnings"]]
            cause = from_node(answer["message"]) + (f" [{answer['field']}]" if answer.get("field") else "")
        except (ValueError, LookupError, TypeError):
            cause = text("not an answer of the node's API", "不是节点接口的应答")
        if status in ROW_STATUSES:
            raise Refused(f"HTTP {status}: {cause}", f"HTTP {status}：{cause}")
        raise Problem(
            f"check node.url and the token (HTTP {status}): {cause}",
            f"请检查 node.url 和令牌（HTTP {status}）：{cause}",
        )
