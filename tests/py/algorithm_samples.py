"""Usage: algorithm_samples.py CT_FOLDER OUT

Fills the left lung of a phantom's CT in place, and the right one's back, more of it in each slice, so that any flip or
reversal of an overlay shows. Writes OUT/finding.dcm, which reports a pneumothorax, and OUT/stranger.dcm, which does so
for another patient. OUT/map.dcm is a compressed probability map of the remaining air, and OUT/unreferenced.dcm
is the same without references to its source images. OUT/pair-1.dcm and OUT/pair-2.dcm are two maps in one series.
OUT/titled.dcm and OUT/unmarked.dcm are pictures of 9 MiB that state the scanner's equipment.
OUT/many has 101 small unmarked pictures, each in a series of its own.
"""

import sys
from pathlib import Path

import highdicom as hd
import numpy as np
import pydicom
from pydicom.sr.coding import Code

paths, out = sorted(Path(sys.argv[1]).rglob("*.dcm")), Path(sys.argv[2])
images, maps = [], []
for index, path in enumerate(paths):
    image = pydicom.dcmread(path)
    pixels, water = image.pixel_array.copy(), -int(image.RescaleIntercept)
    solid = pixels > water - 400
    inside = np.logical_or.accumulate(solid, 1) & np.logical_or.accumulate(solid[:, ::-1], 1)[:, ::-1]
    body = inside.copy()
    inside[: 320 - 20 * index, :256] = False
    pixels[inside & ~solid] = water + 40
    image.PixelData = pixels.tobytes()
    image.save_as(path)
    image.decode()
    images.append(image)
    maps.append(np.where(body & ~inside & ~solid, 0.8, 0.2))

lung = Code("39607008", "SCT", "Lung")
hd.seg.Segmentation(
    images, np.stack(maps), "FRACTIONAL", [hd.seg.SegmentDescription(1, "Air", lung, lung, "MANUAL")],
    hd.UID(), 902, hd.UID(), 1, "Example", "Lungs", "1.0", "1",
    transfer_syntax_uid=pydicom.uid.RLELossless, series_description="AI map", specific_character_set="ISO_IR 192",
).save_as(out / "map.dcm")

pair = pydicom.dcmread(out / "map.dcm")
pair.SeriesInstanceUID, pair.SeriesDescription = hd.UID(), "AI pair"
for number in (1, 2):
    pair.SOPInstanceUID = pair.file_meta.MediaStorageSOPInstanceUID = hd.UID()
    pair.save_as(out / f"pair-{number}.dcm")

bare = pydicom.dcmread(out / "map.dcm")
bare.SOPInstanceUID = bare.file_meta.MediaStorageSOPInstanceUID = hd.UID()
bare.SeriesInstanceUID, bare.SeriesDescription = hd.UID(), "AI unreferenced"
del bare.ReferencedSeriesSequence
for frame in bare.PerFrameFunctionalGroupsSequence:
    del frame.DerivationImageSequence
bare.save_as(out / "unreferenced.dcm")

for name, patient in [("finding", image.PatientID), ("stranger", "OTHER")]:
    root = hd.sr.ContainerContentItem(Code("126000", "DCM", "Imaging Measurement Report"))
    finding = hd.sr.CodeContentItem(Code("121071", "DCM", "所见"), Code("36118008", "SCT", "气胸"), "CONTAINS")
    language = hd.sr.LanguageOfContentItemAndDescendants(hd.sr.CodedConcept("en", "RFC5646", "English"))
    root.ContentSequence = hd.sr.ContentSequence([*language, finding])
    report = hd.sr.ComprehensiveSR([image], root, hd.UID(), 901, hd.UID(), 1, specific_character_set="ISO_IR 192")
    report.PatientID = patient
    report.save_as(out / f"{name}.dcm")

image = images[0]
for name, title in [("titled", "AI"), ("unmarked", "Capture")]:
    image.SOPClassUID = image.file_meta.MediaStorageSOPClassUID = pydicom.uid.SecondaryCaptureImageStorage
    image.SOPInstanceUID = image.file_meta.MediaStorageSOPInstanceUID = hd.UID()
    image.SeriesInstanceUID, image.SeriesDescription = hd.UID(), title
    image.Rows, image.Columns, image.PixelData = 2304, 2048, bytes(9 << 20)
    image.save_as(out / f"{name}.dcm")

(out / "many").mkdir(exist_ok=True)
image.Rows, image.Columns, image.PixelData = 16, 16, bytes(512)
for number in range(101):
    image.SOPInstanceUID = image.file_meta.MediaStorageSOPInstanceUID = hd.UID()
    image.SeriesInstanceUID = hd.UID()
    image.save_as(out / "many" / f"{number}.dcm")
