"""Writes one generated patient's studies from unlike scanners: `make_comparison.py FOLDER ISSUER`.

Every image is a ramp with a bright spot towards the end of its rows and a dark one towards the end of its columns, so
tests/js/viewer_panes.mjs can tell from the screen which way it lies.
"""

import struct
import sys
from pathlib import Path

from make_objects import build
from pydicom import Dataset, uid

SIDE = 64
AXIAL, CORONAL, SAGITTAL = [1, 0, 0, 0, 1, 0], [1, 0, 0, 0, 0, -1], [0, 1, 0, 0, 0, -1]
GREY = {"BitsAllocated": 16, "BitsStored": 16, "HighBit": 15, "WindowCenter": 128, "WindowWidth": 256}
SLICE = GREY | {"PixelSpacing": [4, 4], "ImageOrientationPatient": AXIAL, "RescaleIntercept": 0, "RescaleSlope": 1}
CT = SLICE | {"Modality": "CT", "SOPClassUID": uid.CTImageStorage, "BodyPartExamined": "CHEST"}
MR = SLICE | {"Modality": "MR", "SOPClassUID": uid.MRImageStorage}
DX = GREY | {"Modality": "DX", "SOPClassUID": uid.DigitalXRayImageStorageForPresentation}
PET = {"Modality": "PT", "SOPClassUID": uid.PositronEmissionTomographyImageStorage}
US = {"Modality": "US", "SOPClassUID": uid.UltrasoundImageStorage}
COLOUR = {"PhotometricInterpretation": "RGB", "SamplesPerPixel": 3, "PlanarConfiguration": 0}
SCOUT = [CT | {"ImageType": ["ORIGINAL", "PRIMARY", "LOCALIZER"], "ImageOrientationPatient": CORONAL}]


def stack(shared, count, start, step, axis=2):
    levels = (start + step * number for number in range(count))
    return [shared | {"ImagePositionPatient": [level * (at == axis) for at in range(3)]} for level in levels]


def knee(side):
    return DX | {"SeriesDescription": "膝关节", "ViewPosition": "AP", "ImageLaterality": side}


def item(**attributes):
    dataset = Dataset()
    dataset.update(attributes)
    return [dataset]


def frames(shared, places):
    """One enhanced object with a frame for each level and phase."""
    groups = [
        item(
            PlanePositionSequence=item(ImagePositionPatient=[0, 0, level]),
            FrameContentSequence=item(TemporalPositionIndex=phase),
        )[0]
        for level, phase in places
    ]
    return shared | {
        "SOPClassUID": uid.EnhancedCTImageStorage,
        "NumberOfFrames": len(places),
        "PerFrameFunctionalGroupsSequence": groups,
    }


def restarting(series, phases):
    """Each phase is numbered from 1. The later one has the lower UIDs."""
    return [
        own | {"InstanceNumber": number, "SOPInstanceUID": f"{series}.{9 - phase}{number}"}
        for phase, images in enumerate(phases, 1)
        for number, own in enumerate(images, 1)
    ]


def pet(slope, level):
    """Its values are the same at any slope, apart from the bright spot, which has the highest stored value."""
    unwindowed = {"WindowCenter": None, "WindowWidth": None, "RescaleSlope": slope}
    return stack(SLICE | unwindowed | PET, 1, level, 0)[0]


ENHANCED = CT | {"BodyPartExamined": "ABDOMEN", "ContrastBolusAgent": "碘海醇", "SliceThickness": 5}
ECHOES = [stack(MR | {"EchoTime": time}, 3, 0, -5) for time in (2.3, 4.6)]
STUDIES = {
    "20250601": [SCOUT, stack(CT, 12, 0, -5)],
    "20240315": [
        SCOUT,
        stack(CT | {"ImageOrientationPatient": CORONAL}, 3, 0, 5, axis=1),
        # Its normal points to the feet.
        stack(CT | {"WindowWidth": 300, "ImageOrientationPatient": [-1, 0, 0, 0, 1, 0]}, 16, 700, 2.5),
    ],
    "20230901": [stack(MR | {"ImageOrientationPatient": SAGITTAL}, 3, 0, 5, axis=0), stack(MR, 3, 90, -10)],
    "20220901": [stack(MR | {"RescaleSlope": 2.5, "WindowCenter": 320, "WindowWidth": 640}, 3, 0, -10)],
    "20210901": [
        [DX | {"PatientOrientation": ["L", "F"], "PhotometricInterpretation": "MONOCHROME1"}],
        [DX | {"PatientOrientation": ["A", "FR"], "ImageOrientationPatient": [0] * 6}],
        [US | COLOUR, US | COLOUR | {"Rows": 2 * SIDE, "Columns": 2 * SIDE}],
    ],
    "20200901": [[GREY | {"Modality": "XA", "SOPClassUID": uid.XRayAngiographicImageStorage, "NumberOfFrames": 3}] * 2],
    "20190901": [[knee("R")], [knee("L")]],
    "20180901": [[knee("L"), knee("R")]],
    "20170901": [
        restarting("2.25.9.1", [stack(ENHANCED | {"AcquisitionNumber": phase}, 3, 0, -5) for phase in (1, 2)]),
        [pet(slope, -5 * at) for at, slope in enumerate([1, 4, 1])],
        [image for pair in zip(*ECHOES, strict=True) for image in pair],
        [frames(ENHANCED, [(0, 1), (0, 2), (-5, 1), (-5, 2)])],
    ],
    "20160901": [stack(MR | {"PixelSpacing": [2, 2]}, 3, 0, -10)],
}


def brightness(x, y):
    if max(abs(x - 0.8), abs(y - 0.5)) < 0.1:
        return 255
    return 0 if max(abs(x - 0.5), abs(y - 0.8)) < 0.1 else int(71 + 100 * x)


def pixels(dataset):
    axis = [at / dataset.Rows for at in range(dataset.Rows)]
    values = [brightness(x, y) for y in axis for x in axis]
    if dataset.Modality == "PT":
        values = [value if value == 255 else round(value / dataset.RescaleSlope) for value in values]
    if dataset.PhotometricInterpretation == "RGB":
        return bytes(sample for it in values for sample in (it, it // 2, 0))
    is_inverted = dataset.PhotometricInterpretation == "MONOCHROME1"
    return struct.pack(f"<{len(values)}H", *(255 - it if is_inverted else it for it in values))


def main():
    folder, issuer = sys.argv[1:]
    shared = {"IssuerOfPatientID": issuer, "PatientID": "VIEW2", "PatientName": "测试对比", "Rows": SIDE}
    for study, (date, all_series) in enumerate(STUDIES.items(), 1):
        shared |= {"StudyInstanceUID": f"2.25.{study}", "FrameOfReferenceUID": f"2.25.{study}.99", "StudyDate": date}
        for series, images in enumerate(all_series, 1):
            for number, own in enumerate(images, 1):
                dataset = build(shared | {"Columns": SIDE, "SeriesNumber": series, "InstanceNumber": number} | own)
                dataset.PixelData = pixels(dataset) * dataset.get("NumberOfFrames", 1)
                dataset.save_as(Path(folder) / f"{dataset.SOPInstanceUID}.dcm", enforce_file_format=True)


if __name__ == "__main__":
    main()
