"""Generated objects for the DICOMweb tests. `web_samples.py FOLDER` writes the files that other clients send."""

import io
import re
import struct
import sys
import zipfile
from pathlib import Path

import numpy as np
from pydicom import Dataset, uid
from pydicom.dataset import FileMetaDataset
from pydicom.encaps import encapsulate


def image(study, number=1, syntax=uid.ExplicitVRLittleEndian, side=64, frames=1, **attributes):
    """Instance STUDY.1.NUMBER, whose pixels count up from 0."""
    ds = Dataset()
    ds.file_meta = FileMetaDataset()
    ds.file_meta.TransferSyntaxUID = syntax
    ds.SpecificCharacterSet, ds.SOPClassUID, ds.Modality = "ISO_IR 192", uid.CTImageStorage, "CT"
    ds.StudyInstanceUID, ds.SeriesInstanceUID, ds.SOPInstanceUID = study, f"{study}.1", f"{study}.1.{number}"
    ds.PatientName, ds.PatientID, ds.PatientSex, ds.PatientBirthDate = "测试^甲", f"P{study}", "F", "19700101"
    ds.StudyDate, ds.SeriesNumber, ds.InstanceNumber, ds.NumberOfFrames = "20260105", 1, number, frames
    ds.SamplesPerPixel, ds.PhotometricInterpretation, ds.Rows, ds.Columns = 1, "MONOCHROME2", side, side
    ds.BitsAllocated, ds.BitsStored, ds.HighBit, ds.PixelRepresentation = 16, 16, 15, 0
    order = ">" if syntax == uid.ExplicitVRBigEndian else "<"
    ds.PixelData = np.arange(side * side * frames).astype(f"{order}u2").tobytes()
    ds.update(attributes)
    return ds


def nested(study, depth):
    ds = item = image(study)
    for _ in range(depth):
        item.ContentSequence = [Dataset()]
        item = item.ContentSequence[0]
    return ds


def file_of(ds):
    out = io.BytesIO()
    ds.save_as(out, enforce_file_format=True)
    return out.getvalue()


def nal(kind, *fields):
    """An H.264 unit. A field is an Exp-Golomb number, a string of bits, or bytes, which are aligned."""
    bits = ""
    for field in fields:
        if isinstance(field, bytes):
            bits += "0" * (-len(bits) % 8) + f"{int.from_bytes(field):0{8 * len(field)}b}"
        else:
            bits += field if isinstance(field, str) else f"{field + 1:b}".zfill(2 * (field + 1).bit_length() - 1)
    bits += "1" + "0" * (-(len(bits) + 1) % 8)
    return bytes([kind]) + re.sub(b"\0\0(?=[\0-\3])", b"\0\0\3", int(bits, 2).to_bytes(len(bits) // 8))


def box(kind, *parts):
    return struct.pack(">I", 8 + sum(map(len, parts))) + kind.encode() + b"".join(parts)


def words(*numbers):
    return struct.pack(f">{len(numbers)}I", *numbers)


def clip(blocks=8, frames=50, rate=25):
    """An MP4 file of uncompressed H.264 macroblocks, in which a bright bar moves across red. Its index comes last."""
    sps = nal(0x67, b"\x42\xc0\x1e", 0, 0, 2, 1, "0", blocks - 1, blocks - 1, "1100")
    pps = nal(0x68, 0, 0, "00", 0, 0, 0, "000", 0, 0, 0, "000")
    samples = []
    for frame in range(frames):
        lumas = (220 if at % blocks == frame * blocks // frames else 90 for at in range(blocks * blocks))
        macroblocks = (field for luma in lumas for field in (25, bytes([luma] * 256 + [100] * 64 + [200] * 64)))
        unit = nal(0x65, 0, 7, 0, "0000", frame % 2, "00", 0, *macroblocks)
        samples.append(words(len(unit)) + unit)
    side, kind = 16 * blocks, box("ftyp", b"isom", words(0), b"isomavc1")
    matrix = words(1 << 16, 0, 0, 0, 1 << 16, 0, 0, 0, 1 << 30)
    sizes = [struct.pack(">H", len(it)) for it in (sps, pps)]
    setup = box("avcC", b"\1", sps[1:4], b"\xff\xe1", sizes[0], sps, b"\1", sizes[1], pps)
    picture = words(0, 1, 0, 0, 0, 0, side << 16 | side, 72 << 16, 72 << 16, 0) + b"\0\1" + bytes(32) + words(0x18FFFF)
    table = box(
        "stbl",
        box("stsd", words(0, 1), box("avc1", picture, setup)),
        box("stts", words(0, 1, frames, 1)),
        box("stsc", words(0, 1, 1, frames, 1)),
        box("stsz", words(0, 0, frames, *map(len, samples))),
        box("stco", words(0, 1, len(kind) + 8)),
    )
    place = box("dinf", box("dref", words(0, 1), box("url ", words(1))))
    media = box(
        "mdia",
        box("mdhd", words(0, 0, 0, rate, frames, 0x55C40000)),
        box("hdlr", words(0, 0), b"vide", bytes(13)),
        box("minf", box("vmhd", words(1, 0, 0)), place, table),
    )
    track = box("trak", box("tkhd", words(3, 0, 0, 1, 0, frames, 0, 0, 0, 0), matrix, words(*[side << 16] * 2)), media)
    header = box("mvhd", words(0, 0, 0, rate, frames, 1 << 16, 1 << 24, 0, 0), matrix, bytes(24), words(2))
    return kind + box("mdat", *samples) + box("moov", header, track)


def video(study, stream, **attributes):
    """A clip in two fragments."""
    ds = image(study, syntax=uid.MPEG4HP41F, side=128, SOPClassUID=uid.VideoEndoscopicImageStorage, **attributes)
    ds.Modality, ds.NumberOfFrames, ds.CineRate, ds.FrameTime = "ES", 50, 25, 40
    ds.SamplesPerPixel, ds.PhotometricInterpretation, ds.PlanarConfiguration = 3, "YBR_PARTIAL_420", 0
    ds.BitsAllocated, ds.BitsStored, ds.HighBit = 8, 8, 7
    ds.PixelData = encapsulate([stream], fragments_per_frame=2, has_bot=False)
    return ds


def main():
    folder = Path(sys.argv[1])
    (folder / "disc/IMAGES").mkdir(parents=True)
    (folder / "disc/IMAGES/VIDEO").write_bytes(file_of(video("2.25.1", clip(), PatientName="=测试^乙")))
    (folder / "disc/viewer.exe").write_bytes(b"MZ" + bytes(200))
    with zipfile.ZipFile(folder / "study.zip", "w") as archive:
        archive.writestr("影像/1.dcm", file_of(image("2.25.2", 1)), zipfile.ZIP_DEFLATED)
        archive.writestr("影像/2.dcm", file_of(image("2.25.2", 2, side=256)))
        archive.writestr("影像/damaged.dcm", file_of(image("2.25.2", 3, StationName="INTACT")))
    (folder / "study.zip").write_bytes((folder / "study.zip").read_bytes().replace(b"INTACT", b"BROKEN"))
    (folder / "deep.dcm").write_bytes(file_of(nested("2.25.20", 40)))
    (folder / "namesake.dcm").write_bytes(file_of(image("2.25.3", PatientID="P2.25.2", PatientName="测试^丙")))


if __name__ == "__main__":
    main()
