"""Usage: algorithm_samples.py CT_FOLDER OUT

Fills the left lung of a phantom's CT in place, and the right one's back, more of it in each slice, so that any flip or
reversal of an overlay shows. Writes OUT/finding.dcm, which reports a pneumothorax, and OUT/stranger.dcm, which does so
for another patient.
"""

import sys
from pathlib import Path

import highdicom as hd
import numpy as np
import pydicom
from pydicom.sr.coding import Code

paths, out = sorted(Path(sys.argv[1]).rglob("*.dcm")), Path(sys.argv[2])
for index, path in enumerate(paths):
    image = pydicom.dcmread(path)
    pixels, water = image.pixel_array.copy(), -int(image.RescaleIntercept)
    solid = pixels > water - 400
    inside = np.logical_or.accumulate(solid, 1) & np.logical_or.accumulate(solid[:, ::-1], 1)[:, ::-1]
    inside[: 320 - 20 * index, :256] = False
    pixels[inside & ~solid] = water + 40
    image.PixelData = pixels.tobytes()
    image.save_as(path)

image.decode()
for name, patient in [("finding", image.PatientID), ("stranger", "OTHER")]:
    root = hd.sr.ContainerContentItem(Code("126000", "DCM", "Imaging Measurement Report"))
    finding = hd.sr.CodeContentItem(Code("121071", "DCM", "所见"), Code("36118008", "SCT", "气胸"), "CONTAINS")
    language = hd.sr.LanguageOfContentItemAndDescendants(hd.sr.CodedConcept("en", "RFC5646", "English"))
    root.ContentSequence = hd.sr.ContentSequence([*language, finding])
    report = hd.sr.ComprehensiveSR([image], root, hd.UID(), 901, hd.UID(), 1, specific_character_set="ISO_IR 192")
    report.PatientID = patient
    report.save_as(out / f"{name}.dcm")
