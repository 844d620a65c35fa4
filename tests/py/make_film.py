"""Writes an examination with known pixel values: `make_film.py FOLDER`.

Series 1 is a CT: a body of 40 HU, a lung of -600 HU on either side, and a central disc of 30 n - 140 HU in image n.
Series 2 has the first two of these images as MR. tests/js/cloud_film.mjs looks for these values on the screen.
"""

import math
import struct
import sys
from pathlib import Path

from make_objects import build
from pydicom.uid import CTImageStorage, MRImageStorage

SIDE = 128
SERIES = [("CT", CTImageStorage, "胸部平扫", 12), ("MR", MRImageStorage, "T2", 2)]
SHARED = {
    "StudyInstanceUID": "2.25.37",
    "StudyDescription": "胸部 CT 平扫",
    "AccessionNumber": "TEST-37",
    "IssuerOfPatientID": "SITEA",
    "PatientID": "A-100",
    "PatientName": "张试一",
    "PatientSex": "M",
    "PatientBirthDate": "19500101",
    "PatientAge": "075Y",
    "Rows": SIDE,
    "Columns": SIDE,
    "BitsAllocated": 16,
    "BitsStored": 16,
    "HighBit": 15,
    "PixelRepresentation": 1,
    "PixelSpacing": [2, 2],
    "ImageOrientationPatient": [1, 0, 0, 0, 1, 0],
    "RescaleIntercept": 0,
    "RescaleSlope": 1,
    "WindowCenter": 40,
    "WindowWidth": 400,
}


def value(x: float, y: float, number: int) -> int:
    """The coordinates are fractions of the side, from the centre."""
    if math.hypot(x, y) < 0.14:
        return 30 * number - 140
    if math.hypot(abs(x) - 0.29, y / 2) < 0.11:
        return -600
    return 40 if math.hypot(x, y) < 0.47 else -1000


def main() -> None:
    axis = [(at + 0.5) / SIDE - 0.5 for at in range(SIDE)]
    for series, (modality, sop_class, description, count) in enumerate(SERIES, 1):
        own = {"Modality": modality, "SOPClassUID": sop_class, "SeriesDescription": description, "SeriesNumber": series}
        for number in range(1, count + 1):
            dataset = build(SHARED | own | {"InstanceNumber": number, "ImagePositionPatient": [0, 0, 5 * number]})
            dataset.PixelData = struct.pack(f"<{SIDE * SIDE}h", *(value(x, y, number) for y in axis for x in axis))
            dataset.save_as(Path(sys.argv[1]) / f"{series}-{number}.dcm", enforce_file_format=True)


if __name__ == "__main__":
    main()
