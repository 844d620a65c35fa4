"""Writes small DICOM files with ordinary defects: `make_defective.py FOLDER SPECIFICATION`.

SPECIFICATION is a JSON list with one object for each file, as for make_objects.py, but values are written as they are,
without validation. Three more keys are understood: `file`, the path below FOLDER; `codec`, the Python codec of the
text, whatever the file declares; and `implicit`, the keywords to write with an implicit header. An object with the key
`lists` becomes a DICOMDIR of those files instead, and one with `zips` a ZIP archive of them, which are then deleted.
"""

import json
import struct
import sys
import zipfile
from pathlib import Path

from pydicom.datadict import dictionary_VR, tag_for_keyword
from pydicom.uid import ExplicitVRLittleEndian, MediaStorageDirectoryStorage, SecondaryCaptureImageStorage

DEFAULTS = {"SOPClassUID": SecondaryCaptureImageStorage, "Modality": "OT", "StudyDate": "20250601"}


def element(keyword, value, implicit=False):
    tag, vr = tag_for_keyword(keyword), dictionary_VR(keyword)
    value += (b"\0" if vr == "UI" else b" ") * (len(value) % 2)
    head = struct.pack("<HH", tag >> 16, tag & 0xFFFF)
    if implicit:
        return head + struct.pack("<I", len(value)) + value
    return head + vr.encode() + struct.pack("<2xI" if vr in ("SQ", "OB") else "<H", len(value)) + value


def part10(sop_class, sop_instance, data_set):
    meta = element("FileMetaInformationVersion", b"\0\1")
    meta += element("MediaStorageSOPClassUID", sop_class.encode())
    meta += element("MediaStorageSOPInstanceUID", sop_instance.encode())
    meta += element("TransferSyntaxUID", ExplicitVRLittleEndian.encode())
    length = element("FileMetaInformationGroupLength", struct.pack("<I", len(meta)))
    return bytes(128) + b"DICM" + length + meta + data_set


def image(given):
    codec, implicit = given.pop("codec", "ascii"), given.pop("implicit", [])
    study = given["StudyInstanceUID"]
    values = DEFAULTS | {"SeriesInstanceUID": f"{study}.1", "SOPInstanceUID": f"{study}.1.1"} | given
    keywords = sorted((keyword for keyword in values if values[keyword] is not None), key=tag_for_keyword)
    data_set = b"".join(element(keyword, values[keyword].encode(codec), keyword in implicit) for keyword in keywords)
    return part10(values["SOPClassUID"], values["SOPInstanceUID"], data_set)


def dicomdir(files):
    records = [element("ReferencedFileID", file.replace("/", "\\").encode()) for file in files]
    items = b"".join(struct.pack("<HHI", 0xFFFE, 0xE000, len(record)) + record for record in records)
    return part10(MediaStorageDirectoryStorage, "2.25.1", element("DirectoryRecordSequence", items))


def main():
    folder = Path(sys.argv[1])
    for given in json.loads(sys.argv[2]):
        path = folder / given.pop("file")
        path.parent.mkdir(parents=True, exist_ok=True)
        if "zips" in given:
            with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
                for name in given["zips"]:
                    archive.write(folder / name, name)
                    (folder / name).unlink()
        else:
            path.write_bytes(dicomdir(given["lists"]) if "lists" in given else image(given))


if __name__ == "__main__":
    main()
