"""Measures a link with plain TCP: `serve ADDRESS PORT` at one end, then `measure ADDRESS PORT BYTES` at the other.

The second prints the median round trip in milliseconds, and the seconds in which BYTES arrived after as many as a
quarter of them had ended TCP's slow start.
"""

import json
import socket
import statistics
import sys
import time

ROUND_TRIPS = 15
TIMEOUT_S = 120
CHUNK_BYTES = 1 << 18


def serve(address: tuple[str, int]) -> None:
    """Echoes the first bytes, and then sends until the client leaves."""
    with socket.create_server(address) as listener:
        listener.settimeout(TIMEOUT_S)
        print("listening", flush=True)
        peer, _ = listener.accept()
    peer.settimeout(TIMEOUT_S)
    for _ in range(ROUND_TRIPS):
        peer.sendall(peer.recv(1))
    peer.recv(1)
    deadline = time.monotonic() + TIMEOUT_S
    try:
        while time.monotonic() < deadline:
            peer.sendall(bytes(CHUNK_BYTES))
    except ConnectionError:
        return


def receive(peer: socket.socket, size: int) -> float:
    began = time.monotonic()
    while size > 0:
        size -= len(peer.recv(min(size, CHUNK_BYTES))) or sys.exit("the server closed the connection")
    return time.monotonic() - began


def measure(address: tuple[str, int], size: int) -> None:
    with socket.create_connection(address, TIMEOUT_S) as peer:
        round_trips = []
        for _ in range(ROUND_TRIPS):
            began = time.monotonic()
            peer.sendall(b".")
            receive(peer, 1)
            round_trips.append(time.monotonic() - began)
        peer.sendall(b".")
        receive(peer, size // 4)
        print(json.dumps({"round_trip_ms": statistics.median(round_trips) * 1000, "seconds": receive(peer, size)}))


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve((sys.argv[2], int(sys.argv[3])))
    else:
        measure((sys.argv[2], int(sys.argv[3])), int(sys.argv[4]))
