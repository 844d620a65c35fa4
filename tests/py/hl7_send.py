"""Sends files as HL7 messages over one MLLP connection, and prints each acknowledgement as a line of JSON.

Usage: hl7_send.py PORT ENCODING FILE...

The files are in UTF-8, and are sent in ENCODING with CR as the segment end.
"""

import asyncio
import json
import sys
from pathlib import Path

import hl7
from hl7.mllp import open_hl7_connection


def summary(ack: hl7.Message) -> dict[str, object]:
    """The acknowledgement's code, the control ID that it answers, and its ERR segments."""
    errors = [ack.unescape(str(segment)) for segment in ack if str(segment[0]) == "ERR"]
    return {"code": ack["MSA.F1"], "control_id": str(ack.segment("MSA")[2]), "errors": "\n".join(errors)}


async def send(port: int, encoding: str, messages: list[str]) -> None:
    """Reads two acknowledgements for a message that asks for both, unless the first is negative."""
    reader, writer = await open_hl7_connection("127.0.0.1", port, encoding=encoding)
    for message in messages:
        writer.writeblock(message.replace("\n", "\r").encode(encoding))
        await writer.drain()
        ack = summary(await reader.readmessage())
        if ack["code"] == "CA" and "|AL|AL" in message:
            ack["code"] = f"CA {summary(await reader.readmessage())['code']}"
        print(json.dumps(ack))
    writer.close()


if __name__ == "__main__":
    asyncio.run(send(int(sys.argv[1]), sys.argv[2], [Path(name).read_text("utf-8") for name in sys.argv[3:]]))
