"""Writes two studies with planted identifiers, and checks what a researcher or a learner downloads of them.

    deidentified.py make SENT
    deidentified.py check SENT PSEUDONYMS ZIP...

One study has a CT with its segmentation, and an image with identifiers in every text element. The other has pydicom's
sample images. A copy is matched with its original by the Instance Number.
"""

import io
import re
import subprocess
import sys
import tempfile
import warnings
import zipfile
from pathlib import Path

import numpy
import pydicom
from pydicom.data import get_testdata_file
from pydicom.datadict import DicomDictionary
from store_all import carried_files

NAME, PATIENT_ID, RESIDENT, BIRTH = "曾^建国", "77340912", "000000198001010021", "19800101"
ROOT = "1.2.826.0.1.3680043.8.498.7734"
# The node knows neither the relative nor the telephone number.
SECRETS = ["建国", "jianguo", PATIENT_ID, RESIDENT, BIRTH, ROOT, "20260131", "诸葛", "canary", "13800138000"]
PROSE = f"曾建国 ZengJianguo {PATIENT_ID} 诸葛 Canary 13800138000"
PLANTED = {
    **dict.fromkeys(["LO", "LT", "PN", "SH", "ST", "UC", "UT"], PROSE),
    **dict.fromkeys(["AE", "AS", "UR"], "JIANGUO ZENG"),
    "CS": ["JIANGUO ZENG", "CANARY"],
    **dict.fromkeys(["DS", "IS", "TM"], PATIENT_ID),
    **dict.fromkeys(["DA", "DT"], BIRTH),
    "UI": f"1.2.840.10008.1{RESIDENT}",
}
STRUCTURAL = {"SpecificCharacterSet", "SOPClassUID", "Modality", "PhotometricInterpretation", "NumberOfFrames"}
CT, SEGMENTATION, HOSTILE, WITHHELD, SAMPLES = [1, 2, 3], 4, 5, 6, 100
SAMPLE_BYTES_MAX = 1 << 20
SUPPORTED = re.compile(r"1\.2\.840\.10008\.5\.1\.4\.1\.1\.(1|2|2\.1|3|3\.1|4|4\.1|6|6\.1|7|20|66\.4)")


def plant(item, depth):
    for tag, (vr, _, _, _, keyword) in DicomDictionary.items():
        if vr in PLANTED and 0x0008 <= tag >> 16 < 0x7FE0 and keyword not in STRUCTURAL:
            item.add_new(tag, vr, PLANTED[vr])
    private = item.private_block(0x0077, "Canary", create=True)
    private.add_new(1, "LO", PROSE)
    private.add_new(2, "OB", PROSE.encode("utf-16-le"))
    if depth:
        item.ReferencedImageSequence = [plant(pydicom.Dataset(), depth - 1)]
    return item


def save(it, folder, number, series=None):
    if it.get("SpecificCharacterSet") != "GB18030":
        it.decode()
        it.SpecificCharacterSet = "ISO_IR 192"
    it.PatientName, it.PatientID, it.IssuerOfPatientID = NAME, PATIENT_ID, "SITEA"
    it.PatientBirthDate, it.PatientSex, it.StudyDate, it.AccessionNumber = BIRTH, "F", "20260131", "A5521907"
    it.StudyInstanceUID = f"{ROOT}.1.{1 + (number >= SAMPLES)}"
    it.SeriesInstanceUID, it.InstanceNumber = f"{ROOT}.2.{series or number}", number
    it.SOPInstanceUID = it.file_meta.MediaStorageSOPInstanceUID = f"{ROOT}.3.{number}"
    it.preamble = PROSE.encode().ljust(128)
    written = io.BytesIO()
    it.save_as(written)
    (folder / f"{number}.dcm").write_bytes(written.getvalue())


def sample(name):
    return pydicom.dcmread(get_testdata_file(name, download=False))


def source_of(frame):
    return frame.DerivationImageSequence[0].SourceImageSequence[0]


def make(folder):
    segmentation = sample("liver.dcm")
    series = segmentation.ReferencedSeriesSequence[0]
    series.SeriesInstanceUID, segmentation.FrameOfReferenceUID = f"{ROOT}.2.1", f"{ROOT}.4"
    frames = segmentation.PerFrameFunctionalGroupsSequence
    for number, frame, listed in zip(CT, frames, series.ReferencedInstanceSequence, strict=True):
        ct = sample("CT_small.dcm")
        ct.FrameOfReferenceUID = segmentation.FrameOfReferenceUID
        ct.ImagePositionPatient = frame.PlanePositionSequence[0].ImagePositionPatient
        save(ct, folder, number, series=1)
        source_of(frame).ReferencedSOPInstanceUID = listed.ReferencedSOPInstanceUID = ct.SOPInstanceUID
    save(segmentation, folder, SEGMENTATION)
    hostile, withheld = sample("CT_small.dcm"), sample("CT_small.dcm")
    hostile.SpecificCharacterSet = "GB18030"
    save(plant(hostile, 5), folder, HOSTILE)
    withheld.PixelData = RESIDENT.encode() + withheld.PixelData[len(RESIDENT) :]
    save(withheld, folder, WITHHELD)
    for number, path in enumerate(carried_files(), SAMPLES):
        try:
            it = pydicom.dcmread(path)
            size = pydicom.pixels.utils.get_expected_length(it)
            is_whole = it.file_meta.TransferSyntaxUID.is_compressed or len(it.PixelData) >= size
            if is_whole and it.SOPClassUID and size <= SAMPLE_BYTES_MAX and "dicomdirtests" not in str(path):
                save(it, folder, number)
        except (AttributeError, TypeError, ValueError, pydicom.errors.InvalidDicomError):
            continue  # It is no image, or is broken on purpose.


def errors(content):
    """What dciodvfy reports, or None if it cannot read the file."""
    with tempfile.NamedTemporaryFile() as file:
        file.write(content)
        file.flush()
        done = subprocess.run(["dciodvfy", file.name], capture_output=True, text=True, errors="replace", check=False)
    if done.returncode < 0 or "read failed" in done.stderr:
        return None
    return {re.sub(r"[\d.]{12,}", "UID", line) for line in done.stderr.splitlines() if line.startswith("Error")}


def check_copy(original, content):
    header = content[: content.index(b"\xe0\x7f\x10\x00O")].lower()
    for secret in SECRETS:
        for encoding in ["utf-8", "gb18030", "utf-16-le"]:
            assert secret.encode(encoding).lower() not in header, f"{original.name} reveals {secret}"
    before, after = pydicom.dcmread(original), pydicom.dcmread(io.BytesIO(content))
    assert not any(it.is_private for it in after.iterall()), original.name
    assert after.PatientIdentityRemoved == "YES"
    # dciodvfy aborts on uncompressed samples of 32 bits.
    is_verifiable = after.InstanceNumber != HOSTILE and after.BitsAllocated <= 16
    if is_verifiable and (earlier := errors(original.read_bytes())) is not None:
        new = errors(content) - earlier
        assert not new, f"{original.name}: {new}"
    if before.file_meta.TransferSyntaxUID == pydicom.uid.ExplicitVRLittleEndian:
        assert numpy.array_equal(before.pixel_array, after.pixel_array), original.name


def check(folder, pseudonyms, archives):
    copies = {}
    for archive in map(zipfile.ZipFile, archives):
        for content in map(archive.read, archive.namelist()):
            copy = pydicom.dcmread(io.BytesIO(content))
            check_copy(folder / f"{copy.InstanceNumber}.dcm", content)
            copies[int(copy.InstanceNumber)] = copy
    assert sorted(it for it in copies if it < SAMPLES) == [*CT, SEGMENTATION, HOSTILE]
    assert len({(it.PatientID, it.StudyDate) for it in copies.values()}) == pseudonyms
    for it in map(pydicom.dcmread, folder.iterdir()):
        if SUPPORTED.fullmatch(it.SOPClassUID) and not it.file_meta.TransferSyntaxUID.is_compressed:
            assert it.InstanceNumber in [*copies, WITHHELD], f"{it.InstanceNumber} is missing"
    deepest = copies[HOSTILE]
    for _ in range(5):
        deepest = deepest.ReferencedImageSequence[0]
    assert re.fullmatch("REMOVED_[A-Z]{8}", deepest.SeriesDescription)
    segmentation = copies[SEGMENTATION]
    for ct, frame in zip(map(copies.get, CT), segmentation.PerFrameFunctionalGroupsSequence, strict=True):
        assert source_of(frame).ReferencedSOPInstanceUID == ct.SOPInstanceUID
        assert frame.PlanePositionSequence[0].ImagePositionPatient == ct.ImagePositionPatient
        assert segmentation.FrameOfReferenceUID == ct.FrameOfReferenceUID
        assert segmentation.ReferencedSeriesSequence[0].SeriesInstanceUID == ct.SeriesInstanceUID
    print(len(copies))


warnings.simplefilter("ignore")
if sys.argv[1] == "make":
    make(Path(sys.argv[2]))
else:
    check(Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4:])
