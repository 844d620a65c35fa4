"""Generated files for media_checks.py: frame grabbers' pictures, and objects of many classes and character sets."""

import struct
import zlib

from pydicom import Dataset, uid
from web_samples import file_of, image

STUDY, NAME, TITLE = "2.25.38", "张试一", "胸部平扫测量结果"
# Below 1.2.840.10008.5.1.4.1.1.
CLASSES = """2 4.2 9.1.1 11.1 11.4 66 66.1 66.2 66.3 66.4 66.5 66.6 67 68.1 77.1.5.3 78.1 78.6 78.8 79.1 80.1 88.11
    88.59 90.1 91.1 104.1 104.2 131 481.2 481.3 481.4 481.5 481.9 481.10"""
PRIVATE_CLASS = "1.3.12.2.1107.5.9.1"
# What an object declares, and what its text is in.
CHARSETS = [
    (None, "gbk"),
    ("ISO_IR 100", "gbk"),
    ("ISO_IR 192", "gbk"),
    ("GB2312", "gbk"),
    ("\\ISO 2022 IR 58", "gbk"),
    (None, "utf-8"),
    ("UTF-8", "utf-8"),
]


def bitmap(bits: int, compression: int, table: bytes, data: bytes) -> bytes:
    """Of 6 by 2 pixels."""
    start = 54 + len(table)
    colours = len(table) // 4 if bits <= 8 else 0
    header = struct.pack("<IiiHHI12xI4x", 40, 6, 2, 1, bits, compression, colours)
    return struct.pack("<2sI4xI", b"BM", start + len(data), start) + header + table + data


def bitmaps() -> list[bytes]:
    noise, palette = bytes(it * 37 % 256 for it in range(48)), bytes([0, 0, 255, 0, 0, 255, 0, 0, 255, 0, 0, 0])
    return [
        bitmap(16, 0, b"", noise[:24]),
        bitmap(16, 3, struct.pack("<3I", 0xF800, 0x7E0, 0x1F), noise[:24]),
        bitmap(32, 3, struct.pack("<3I", 0xFF000000, 0xFF0000, 0xFF00), noise),
        bitmap(8, 1, palette, bytes([0, 3, 2, 1, 0, 0, 3, 1, 0, 0, 6, 2, 0, 1])),
        bitmap(4, 2, palette, bytes([0, 4, 0x21, 0x02, 2, 0x11, 0, 0, 6, 0x12, 0, 1])),
        struct.pack("<2sI4xIIHHHH", b"BM", 66, 26, 12, 6, 2, 1, 24) + noise[:40],
    ]


def colour_png(brightest: int) -> bytes:
    """Two pixels with 16 bits a sample."""
    row = struct.pack(">x6H", brightest, 0, 0, 0, brightest // 2, brightest)
    chunks = [b"IHDR" + struct.pack(">IIBB3x", 2, 1, 16, 2), b"IDAT" + zlib.compress(row), b"IEND"]
    return b"\x89PNG\r\n\x1a\n" + b"".join((len(it) - 4).to_bytes(4) + it + zlib.crc32(it).to_bytes(4) for it in chunks)


def without_huffman_tables(jpeg: bytes) -> bytes:
    return jpeg[: jpeg.index(b"\xff\xc4")] + jpeg[jpeg.index(b"\xff\xda") :]


def item(**attributes: object) -> Dataset:
    ds = Dataset()
    for keyword, value in attributes.items():
        setattr(ds, keyword, value)
    return ds


def with_every_key(number: int, sop_class: str, encoding: str) -> Dataset:
    ds = image(STUDY, number, side=2, SOPClassUID=sop_class, StudyTime="0800", StudyID="1")
    ds.PatientName, ds.ImageType = NAME.encode(encoding), ["ORIGINAL", "PRIMARY", "SPECTROSCOPY", "NONE"]
    ds.ContentDescription = ds.DocumentTitle = title = TITLE.encode(encoding)
    for event in ("Content", "PresentationCreation", "InstanceCreation", "Treatment"):
        ds.update({f"{event}Date": "20260105", f"{event}Time": "0801"})
    ds.ContentLabel = ds.StructureSetLabel = ds.RTPlanLabel = ds.UserContentLabel = ds.DoseSummationType = "PLAN"
    ds.CompletionFlag, ds.VerificationFlag, ds.DataPointRows, ds.DataPointColumns = "COMPLETE", "VERIFIED", 1, 512
    ds.VerifyingObserverSequence = [item(VerificationDateTime="20260105090000")]
    ds.MIMETypeOfEncapsulatedDocument = "application/pdf"
    ds.ConceptNameCodeSequence = code = [item(CodeValue="1", CodingSchemeDesignator="99TEST", CodeMeaning=title)]
    ds.ContentSequence = [
        item(RelationshipType=it, ValueType="CODE", ConceptNameCodeSequence=code, ConceptCodeSequence=code)
        for it in ("CONTAINS", "HAS CONCEPT MOD")
    ]
    images = [item(ReferencedSOPClassUID=uid.CTImageStorage, ReferencedSOPInstanceUID=f"{STUDY}.1.1")]
    series = [item(SeriesInstanceUID=f"{STUDY}.1", ReferencedImageSequence=images)]
    if sop_class == uid.BlendingSoftcopyPresentationStateStorage:
        ds.BlendingSequence = [item(StudyInstanceUID=STUDY, ReferencedSeriesSequence=series, RescaleType="HU")] * 2
    else:
        ds.ReferencedSeriesSequence = series
    if sop_class == uid.EncapsulatedCDAStorage:
        ds.HL7InstanceIdentifier = "2.25.1^1"
    if sop_class == PRIVATE_CLASS:
        del ds.Rows, ds.Columns, ds.PixelData
    return ds


def misdeclared_objects() -> list[bytes]:
    """One of each class, and the private one last."""
    classes, files = [f"1.2.840.10008.5.1.4.1.1.{it}" for it in CLASSES.split()], []
    for number, sop_class in enumerate([*classes, uid.RTBeamsDeliveryInstructionStorage, PRIVATE_CLASS], 1):
        declared, encoding = CHARSETS[number % len(CHARSETS)]
        ds = with_every_key(number, sop_class, encoding)
        ds.SpecificCharacterSet = "ISO 2022 IR 100"
        if not declared:
            del ds.SpecificCharacterSet
        if number % 2:
            ds.file_meta.TransferSyntaxUID = uid.ImplicitVRLittleEndian
        files.append(file_of(ds).replace(b"ISO 2022 IR 100", (declared or "").ljust(15).encode()))
    return files
