"""Passes Ethernet frames between two network devices, each DELAY_MS milliseconds after it came: a long line.

For kernels without netem. The frames keep what their sender left to the device (checksums, cutting into packets): with
PACKET_VNET_HDR the kernel hands that out with each frame and takes it back.
"""

import collections
import contextlib
import select
import socket
import sys
import time

SOL_PACKET, PACKET_VNET_HDR, PACKET_OUTGOING = 263, 15, 4
ALL_PROTOCOLS = 3
FRAME_BYTES_MAX = 1 << 17
# As a router does: what no longer fits is lost.
WAITING_MAX = 10_000
# For frames that wait to be read, or in a shaped device's queue. The kernel may grant less.
BUFFER_BYTES = 4 << 20


def device(name):
    end = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
    end.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    for buffer in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        end.setsockopt(socket.SOL_SOCKET, buffer, BUFFER_BYTES)
    end.bind((name, ALL_PROTOCOLS))
    return end


def main():
    names, delay = sys.argv[1:3], int(sys.argv[3]) / 1000
    ends = [device(name) for name in names]
    other = dict(zip(ends, reversed(ends)))
    waiting = collections.deque()
    print(f"{names[0]} is distant", flush=True)
    while True:
        pause = max(0, waiting[0][0] - time.monotonic()) if waiting else None
        for end in select.select(ends, [], [], pause)[0]:
            frame, sender = end.recvfrom(FRAME_BYTES_MAX)
            if sender[2] != PACKET_OUTGOING and len(waiting) < WAITING_MAX:
                waiting.append((time.monotonic() + delay, other[end], frame))
        while waiting and waiting[0][0] <= time.monotonic():
            _, end, frame = waiting.popleft()
            # A full queue loses the frame.
            with contextlib.suppress(OSError):
                end.send(frame, socket.MSG_DONTWAIT)


if __name__ == "__main__":
    main()
