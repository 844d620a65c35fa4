"""Generates series in each maker's form, and checks that their copies measure the same.

    measurements.py make SENT
    measurements.py check SENT ZIP

dcm2niix converts the diffusion series. Each is sent with explicit VRs, and as the next series with implicit ones.
"""

import copy
import json
import struct
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

import numpy
import pydicom
from pydicom import Dataset, uid
from pydicom.valuerep import DT

ROOT, DAY = "1.2.826.0.1.3680043.8.498.7734", "20260131"
PLANTED = f"Canary {DAY}"
SIDE, SLICES = 16, 3
Vector = list[float]
VOLUMES = [(0, [0.0, 0.0, 0.0]), (800, [0.6, 0.0, 0.8]), (1500, [0.0, -0.8, 0.6])]
ORIENTATION, NORMAL = [1, 0, 0, 0, 0.96, 0.28], [0, -0.28, 0.96]
SIDECAR = ["SliceTiming", "PhaseEncodingDirection", "EffectiveEchoSpacing", "PhilipsScaleSlope", "BaseResolution"]


def item(**values: object) -> Dataset:
    it = Dataset()
    it.update(values)
    return it


def private(it: Dataset, tag: int, creator: str, *elements: tuple[int, str, object]) -> Dataset:
    """Fills the block that `tag` reserves, and plants text in it."""
    it.add_new(tag, "LO", creator)
    for number, vr, value in [*elements, (0xF7, "LO", PLANTED)]:
        it.add_new(tag & 0xFFFF0000 | (tag & 0xFF) << 8 | number, vr, value)
    return it


def position(number: int) -> Vector:
    return [round(4 * number * it - 20, 3) for it in NORMAL]


def image(maker: str, number: int = 0, tiles: int = 1) -> Dataset:
    return item(
        SOPClassUID=uid.MRImageStorage, Modality="MR", Manufacturer=maker, ImageType=["ORIGINAL", "PRIMARY", "M"],
        PatientName="Generated^Diffusion", PatientID="77340912", IssuerOfPatientID="SITEA", PatientPosition="HFS",
        PatientBirthDate="19800101", PatientSex="F", PatientWeight=61.5, StudyInstanceUID=f"{ROOT}.1.3",
        StudyDate=DAY, StudyTime="001000", SeriesDate=DAY, SeriesTime="002000", ProtocolName="dwi",
        ScanningSequence="EP", MRAcquisitionType="2D", RepetitionTime=3000, EchoTime=80,
        InPlanePhaseEncodingDirection="COL", AcquisitionMatrix=[SIDE, 0, 0, SIDE], PixelSpacing=[2, 2],
        SliceThickness=4, SpacingBetweenSlices=4, ImageOrientationPatient=ORIENTATION,
        ImagePositionPatient=position(number), Rows=SIDE * tiles, Columns=SIDE * tiles, SamplesPerPixel=1,
        PhotometricInterpretation="MONOCHROME2", BitsAllocated=16, BitsStored=12, HighBit=11, PixelRepresentation=0,
    )


def csa(**entries: list[object]) -> bytes:
    out = b"SV10\4\3\2\1" + struct.pack("<2I", len(entries), 77)
    for name, values in entries.items():
        # An entry without a value has no items. For empty ones, dcm2niix reads uninitialised memory.
        count = 6 if values else 0
        out += struct.pack("<64sI4s3I", f"{name}\0{PLANTED}".encode(), len(values), b"DS", 3, count, 77)
        for value in [f"{it} \0".encode() for it in values] + [b""] * (count - len(values)):
            out += struct.pack("<4I", len(value), len(value), 77, len(value)) + value + bytes(-len(value) % 4)
    return out


def protocol() -> str:
    lines = f'tProtocolName = ""{PLANTED}""\nsKSpace.lBaseResolution\t = \t{SIDE}\nsSliceArray.ucMode = 0x4\n'
    return f"<XProtocol> {PLANTED}\n### ASCCONV BEGIN {PLANTED} ###\n{lines}alTE[1] = {DAY}\n### ASCCONV END ###"


def siemens_mosaic(b: int, direction: Vector) -> Iterator[Dataset]:
    it = image("SIEMENS", tiles=2)
    it.ImageType, it.SoftwareVersions = ["ORIGINAL", "PRIMARY", "DIFFUSION", "NONE", "MOSAIC"], "syngo MR E11"
    header = csa(
        ImageHistory=[PLANTED], B_value=[b], DiffusionGradientDirection=direction if b else [],
        NumberOfImagesInMosaic=[SLICES], SliceNormalVector=[-x for x in NORMAL], MosaicRefAcqTimes=[0, 2000, 1000],
        PhaseEncodingDirectionPositive=[1], BandwidthPerPixelPhaseEncode=[31.25],
    )
    series = csa(MrPhoenixProtocol=[protocol()])
    yield private(it, 0x00290010, "SIEMENS CSA HEADER", (0x10, "OB", header), (0x20, "OB", series))


def siemens_slices(b: int, direction: Vector) -> Iterator[Dataset]:
    for it in (image("SIEMENS", number) for number in range(SLICES)):
        yield private(it, 0x00190010, "SIEMENS MR HEADER", (0x0C, "IS", b), (0x0E, "FD", direction))


def siemens_xa(b: int, direction: Vector) -> Iterator[Dataset]:
    it = image("Siemens Healthineers")
    it.SOPClassUID, it.NumberOfFrames, it.SoftwareVersions = uid.EnhancedMRImageStorage, SLICES, "syngo MR XA30"
    del it.ImagePositionPatient, it.ImageOrientationPatient
    series = private(item(), 0x00210010, "SIEMENS MR SDS 01", (0x19, "OB", protocol().encode()))
    it.SharedFunctionalGroupsSequence = [private(item(), 0x00210010, "SIEMENS MR SDS 01", (0xFE, "SQ", [series]))]
    it.PerFrameFunctionalGroupsSequence = []
    gradient = [item(DiffusionGradientOrientation=direction)]
    for number in range(SLICES):
        frame = item(
            MRDiffusionSequence=[item(DiffusionBValue=b, DiffusionGradientDirectionSequence=gradient)],
            FrameContentSequence=[item(InStackPositionNumber=number + 1, DimensionIndexValues=[1, number + 1, 1])],
            PlanePositionSequence=[item(ImagePositionPatient=position(number))],
            PlaneOrientationSequence=[item(ImageOrientationPatient=ORIENTATION)],
        )
        own = private(item(), 0x00210011, "SIEMENS MR SDI 02", (4, "DS", number), (0x1C, "IS", 0), (0x53, "FD", 31.25))
        it.PerFrameFunctionalGroupsSequence.append(private(frame, 0x00210011, "SIEMENS MR SDI 02", (0xFE, "SQ", [own])))
    yield it


def ge(b: int, direction: Vector) -> Iterator[Dataset]:
    for it in (image("GE MEDICAL SYSTEMS", number) for number in range(SLICES)):
        private(it, 0x00190010, "GEMS_ACQU_01", *[(0xBB + axis, "DS", x) for axis, x in enumerate(direction)])
        private(it, 0x00210010, "GEMS_RELA_01", (0x4F, "SS", SLICES))
        yield private(it, 0x00430010, "GEMS_PARM_01", (0x2C, "SS", 640), (0x39, "IS", [10**9 + b, 8, DAY, 0]))


def philips(b: int, direction: Vector) -> Iterator[Dataset]:
    for number in range(SLICES):
        it = image("Philips Medical Systems", number)
        it.RescaleSlope, it.RescaleIntercept = 1.5, 0
        private(it, 0x20010010, "Philips Imaging DD 001", (3, "FL", b), (0x0A, "IS", number + 1))
        axes = [(0xB0 + axis, "FL", x) for axis, x in enumerate(direction)]
        yield private(it, 0x20050010, "Philips MR Imaging DD 001", (0x0E, "FL", 0.125), *axes)


def canon(b: int, direction: Vector) -> Iterator[Dataset]:
    for it in (image("CANON_MEC", number) for number in range(SLICES)):
        it.DiffusionBValue, it.ImageComments = b, f"b={b}({','.join(f'{x:.3f}' for x in direction)}) Canary"
        yield it


def toshiba(b: int, direction: Vector) -> Iterator[Dataset]:
    for it in (image("TOSHIBA_MEC", number) for number in range(SLICES)):
        it.DiffusionBValue, it.DiffusionGradientOrientation = b, direction
        yield private(it, 0x700D0010, "TOSHIBA_MEC_MR3", (0, "DS", 1.25))


def united_imaging(b: int, direction: Vector) -> Iterator[Dataset]:
    it = image("UIH", tiles=2)
    it.ImageType = ["ORIGINAL", "PRIMARY", "M", "VFRAME"]
    del it.ImagePositionPatient
    slices = [
        item(AcquisitionDate=DAY, AcquisitionTime=f"00200{number}", ImagePositionPatient=position(number))
        for number in range(SLICES)
    ]
    grid = [(0x50, "DS", SLICES), (0x51, "SQ", slices)]
    yield private(it, 0x00650010, "Image Private Header", (9, "FD", b), (0x37, "FD", direction), *grid)


FORMS = [siemens_mosaic, siemens_slices, siemens_xa, ge, philips, canon, toshiba, united_imaging]


def pet(maker: str, units: str = "BQML") -> Dataset:
    """The tracer was given before midnight."""
    it = image(maker)
    it.SOPClassUID, it.Modality, it.Units = uid.PositronEmissionTomographyImageStorage, "PT", units
    it.RescaleSlope, it.RescaleIntercept, it.DecayCorrection = 2.5, 0, "START"
    dose = item(RadionuclideTotalDose=370000000, RadionuclideHalfLife=6586.2)
    dose.RadiopharmaceuticalStartDateTime = "20260130232000"
    it.RadiopharmaceuticalInformationSequence = [dose]
    return it


def suv(it: Dataset) -> float:
    value = it.pixel_array.mean() * it.RescaleSlope
    if it.Units == "CNTS":
        return value * it[0x70531000].value
    stated = it.get(0x0009100D) or it.get(0x00711022)
    scan, dose = stated.value if stated else it.SeriesDate + it.SeriesTime, it.RadiopharmaceuticalInformationSequence[0]
    half_lives = (DT(scan) - DT(dose.RadiopharmaceuticalStartDateTime)).total_seconds() / dose.RadionuclideHalfLife
    return value * it.PatientWeight * 1000 * 2**half_lives / dose.RadionuclideTotalDose


def save(it: Dataset, folder: Path, series: int, number: int) -> None:
    it.SeriesNumber, it.InstanceNumber = series, number
    it.SeriesInstanceUID, it.SOPInstanceUID = f"{ROOT}.5.{series}", f"{ROOT}.6.{series}.{number}"
    count = it.Rows * it.Columns * it.get("NumberOfFrames", 1)
    it.add_new("PixelData", "OW", (numpy.arange(count, dtype="<u2") + number).tobytes())
    it.ensure_file_meta()
    it.file_meta.TransferSyntaxUID = uid.ImplicitVRLittleEndian if series % 2 else uid.ExplicitVRLittleEndian
    it.save_as(folder / f"{series}-{number}.dcm", enforce_file_format=True)


def make(folder: Path) -> None:
    for index, form in enumerate(FORMS, 1):
        for number, it in enumerate((it for volume in VOLUMES for it in form(*volume)), 1):
            for series in [2 * index, 2 * index + 1]:
                save(copy.deepcopy(it), folder, series, number)
    scans = [
        private(pet("Philips", "CNTS"), 0x70530010, "Philips PET Private Group", (0, "DS", "0.000551")),
        private(pet("GE MEDICAL SYSTEMS"), 0x00090010, "GEMS_PETD_01", (0x0D, "DT", f"{DAY}001200.00")),
        private(pet("SIEMENS"), 0x00710010, "SIEMENS MED PT", (0x22, "DT", f"{DAY}001400.000000")),
        pet("UIH"),
    ]
    for index, it in enumerate(scans, 50):
        save(it, folder, 2 * index, 1)


def convert(folder: Path, out: Path) -> Path:
    out.mkdir()
    subprocess.run(["dcm2niix", "-g", "i", "-z", "n", "-f", "%s", "-o", out, folder], check=True, stdout=sys.stderr)
    return out


def measured(folder: Path, series: int) -> dict[str, object]:
    nifti, sidecar = (folder / f"{series}.nii").read_bytes(), json.loads((folder / f"{series}.json").read_text())
    return {
        "size": struct.unpack_from("<4h", nifti, 42),
        "spacing and scale": struct.unpack_from("<11f", nifti, 76),
        "orientation": struct.unpack_from("<18f", nifti, 256),
        "voxels": nifti[352:],
        "b-values": numpy.loadtxt(folder / f"{series}.bval").tolist(),
        "directions": numpy.loadtxt(folder / f"{series}.bvec").tolist(),
        **{name: sidecar.get(name) for name in SIDECAR},
    }


def check(sent: Path, archive: str, work: Path) -> None:
    zipfile.ZipFile(archive).extractall(work / "copies")
    copies = [it for it in (work / "copies").rglob("*") if it.is_file()]
    assert len(copies) == len(list(sent.iterdir()))
    for path in copies:
        it = pydicom.dcmread(path)
        original = pydicom.dcmread(sent / f"{it.SeriesNumber}-{it.InstanceNumber}.dcm")
        assert not any(secret.encode() in path.read_bytes() for secret in ["Canary", DAY, ROOT]), original.filename
        assert "113111" in [method.CodeValue for method in it.DeidentificationMethodCodeSequence]
        assert it.ImageType == original.ImageType, it.ImageType
        assert it.Modality != "PT" or suv(it) == suv(original), original.filename
    before, after = convert(sent, work / "before"), convert(work / "copies", work / "after")
    for index, form in enumerate(FORMS, 1):
        wanted = measured(before, 2 * index)
        assert wanted["size"] == (SIDE, SIDE, SLICES, len(VOLUMES)), form.__name__
        assert wanted["b-values"] == [b for b, _ in VOLUMES], form.__name__
        assert numpy.allclose(numpy.linalg.norm(wanted["directions"], axis=0), [0, 1, 1]), form.__name__
        for series in [2 * index, 2 * index + 1]:
            for name, found in measured(after, series).items():
                assert found == wanted[name], f"{form.__name__}, series {series}, {name}: {found} for {wanted[name]}"


if sys.argv[1] == "make":
    make(Path(sys.argv[2]))
else:
    with tempfile.TemporaryDirectory() as scratch:
        check(Path(sys.argv[2]), sys.argv[3], Path(scratch))
