"""Opens a remote study as the viewer does: the series list, a series' metadata, and the frame of its middle slice.

The first request starts the transfer. The frame is compared with the file in --originals, where slice N is NNNNN.dcm.
Prints when it began (Unix time), and the seconds from then until each answer was complete.
"""

import argparse
import json
import sys
import time
from pathlib import Path

import pydicom
import requests
from dicomweb_check import parts

JSON = "application/dicom+json"
FRAME = "multipart/related; type=application/octet-stream; transfer-syntax=*"
SERIES_UID, INSTANCE_UID, INSTANCE_NUMBER = "0020000E", "00080018", "00200013"
TIMEOUT_S = 1800


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("study_url")
    parser.add_argument("--patient", required=True)
    parser.add_argument("--user", required=True)
    parser.add_argument("--originals", type=Path, required=True)
    arguments = parser.parse_args()
    session = requests.Session()
    session.trust_env = False
    session.params = {"patient": arguments.patient, "purpose": "treatment", "user": arguments.user}
    began = time.time()
    times = {"began": began}

    def get(step: str, path: str, accept: str) -> requests.Response:
        response = session.get(f"{arguments.study_url}/{path}", headers={"Accept": accept}, timeout=TIMEOUT_S)
        times[step] = time.time() - began
        if response.status_code != 200:
            sys.exit(f"{step}: {response.status_code} {response.text[:2000]}")
        return response

    series = get("series", "series", JSON).json()[0][SERIES_UID]["Value"][0]
    instances = get("metadata", f"series/{series}/metadata", JSON).json()
    instances.sort(key=lambda instance: int(instance[INSTANCE_NUMBER]["Value"][0]))
    middle = len(instances) // 2
    frame = get("frame", f"series/{series}/instances/{instances[middle][INSTANCE_UID]['Value'][0]}/frames/1", FRAME)
    originals = sorted(arguments.originals.iterdir())
    if len(instances) != len(originals):
        sys.exit(f"the metadata lists {len(instances)} of {len(originals)} slices")
    if [body for _, body in parts(frame)] != [pydicom.dcmread(originals[middle]).PixelData]:
        sys.exit("the frame differs from the original")
    print(json.dumps(times))


if __name__ == "__main__":
    main()
