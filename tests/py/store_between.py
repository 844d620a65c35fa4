"""Stores files on one open association, and runs commands in between: `store_between.py PORT CALLING STEPS`.

STEPS is a JSON list. A string is a file to store, and a list is a command to run. Every step must succeed.
"""

import json
import subprocess
import sys

import store_all  # noqa: F401 (it works around a race in pynetdicom)
from pydicom.uid import ExplicitVRLittleEndian, SecondaryCaptureImageStorage
from pynetdicom import AE


def main(port: int, calling: str, steps: list[str | list[str]]) -> None:
    entity = AE(ae_title=calling)
    entity.add_requested_context(SecondaryCaptureImageStorage, ExplicitVRLittleEndian)
    association = entity.associate("127.0.0.1", port, ae_title="TESSERA")
    try:
        for step in steps:
            if isinstance(step, list):
                subprocess.run(step, check=True)
            elif association.send_c_store(step).get("Status") != 0:
                sys.exit(f"{step} was not stored")
    finally:
        association.release()


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2], json.loads(sys.argv[3]))
