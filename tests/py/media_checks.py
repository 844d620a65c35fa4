"""Checks wrapped files and signed media with other programs: `media_checks.py SETUP CHECK`.

tests/tests/system/media.rs prepares the node.
"""

import io
import json
import os
import re
import subprocess
import sys
import zipfile
from pathlib import Path
from xml.etree import ElementTree

import media_samples as samples
import numpy as np
import pydicom
import requests
from PIL import Image, ImageOps
from pydicom import uid
from pydicom.fileset import FileSet
from web_samples import box, clip, file_of, image, words

SETUP = json.loads(sys.argv[1])
FOLDER, STUDY, NAME, PLACE = Path(SETUP["folder"]), "2.25.37", "张试一", b"+39.9042+116.4074"
IMAGE, STATEMENT, HASHES = "DICOM/S0000001/I0000002", "TESSERA/SIGNED.TXT", "TESSERA/SHA256.TXT"
session = requests.Session()
session.trust_env = False


def ask(path, status=200, headers=(), **options):
    method = "POST" if options.keys() & {"json", "data"} else "GET"
    headers = {"Authorization": f"Bearer {SETUP['token']}", **dict(headers)}
    answer = session.request(method, SETUP["url"] + path, headers=headers, timeout=60, **options)
    assert answer.status_code == status, (path, answer.status_code, answer.text)
    return answer


def picture(form="JPEG", turn=1, mode="RGB", size=(48, 32), **options):
    """Four colours, so that every turn and mirror image differs, and a location."""
    colours = np.array([[[220, 30, 30], [30, 220, 30]], [[30, 30, 220], [240, 240, 240]]], np.uint8)
    exif, out = Image.Exif(), io.BytesIO()
    exif[0x0112], exif[0x8825] = turn, {0x1C: PLACE}
    Image.fromarray(colours).resize(size, Image.Resampling.NEAREST).convert(mode).save(out, form, exif=exif, **options)
    return out.getvalue()


def deep_png():
    out = io.BytesIO()
    Image.fromarray(np.full((8, 8), 4095, np.uint16)).save(out, "PNG")
    return out.getvalue()


def store(file, kind, patient="A-100", status=200, **more):
    headers = {"Tessera-Patient": patient, "Content-Type": "application/octet-stream"}
    return ask("/api/v1/captures", status, headers, data=file, params={"kind": kind, **more}).json()


def validate(path):
    said = subprocess.run(["dciodvfy", path], capture_output=True, text=True, errors="replace", check=False)
    assert said.returncode == 0 and "Error" not in said.stderr, said.stderr


def wrapped(file, kind, **more):
    stored = store(file, kind, **more)
    study = ask(f"/dicom-web/studies/{stored['study_uid']}?accept=application/zip")
    archive = zipfile.ZipFile(io.BytesIO(study.content))
    [content] = [archive.read(name) for name in archive.namelist() if stored["sop_instance_uid"] in name]
    assert PLACE not in content
    (FOLDER / "wrapped.dcm").write_bytes(content)
    validate(FOLDER / "wrapped.dcm")
    return pydicom.dcmread(io.BytesIO(content))


def reports():
    return ask("/api/v1/reports/search", json={"study": STUDY}).json()


def pictures_keep_their_look():
    kept = [picture(comment=PLACE) + PLACE, picture(mode="L"), picture(subsampling=0)]
    others = [picture(progressive=True), picture(keep_rgb=True), picture("PNG", 6, size=(1301, 1201)), picture("BMP")]
    others += [*samples.bitmaps(), samples.colour_png(65535), samples.without_huffman_tables(picture())]
    for file in kept + others + [picture(turn=turn) for turn in range(2, 9)]:
        ds = wrapped(file, "photograph")
        upright = ImageOps.exif_transpose(Image.open(io.BytesIO(file)))
        upright = np.asarray(upright.convert("RGB") if upright.mode == "P" else upright, int)
        assert np.abs(ds.pixel_array - upright).mean() < 3
        assert (ds.file_meta.TransferSyntaxUID == uid.JPEGBaseline8Bit) == (file in kept)
        assert (ds.PatientName, ds.PatientID, "PixelSpacing" in ds) == (NAME, "A-100", False)
    assert not store(kept[0], "photograph")["is_new"]


def large_photographs() -> None:
    ds = wrapped(picture(size=(5712, 4284)), "ultrasound", date="2020-01-01")
    assert (ds.Columns, ds.Rows, "DerivationDescription" in ds) == (5712, 4284, False)
    path = f"/dicom-web/studies/{ds.StudyInstanceUID}/series/{ds.SeriesInstanceUID}/instances/{ds.SOPInstanceUID}"
    shown = ask(f"{path}/rendered?viewport=64,48", headers={"Accept": "image/jpeg"}).content
    assert np.abs(np.asarray(Image.open(io.BytesIO(shown)), int)[8, 8] - [220, 30, 30]).max() < 10
    file = picture(turn=6, mode="L", size=(8064, 6048))
    ds = wrapped(file, "ultrasound", date="2020-01-02")
    expected = np.asarray(ImageOps.exif_transpose(Image.open(io.BytesIO(file))).reduce(2), np.int16)
    assert np.abs(ds.pixel_array - expected).mean() < 3 and "8064" in ds.DerivationDescription


def fill_watched_folder():
    watched = FOLDER / "watched"
    for number, (name, patient) in enumerate([("A-100.jpg", None), ("unknown.jpg", "A-999"), ("known.jpg", "A-100")]):
        (watched / name).write_bytes(picture(quality=50))
        os.utime(watched / name, (number, number))
        if patient:
            instructions = {"patient": patient, "kind": "film", "date": "2020-02-02"}
            (watched / f"{name}.json").write_text(json.dumps(instructions), "utf-16")
    (watched / "Thumbs.db").write_bytes(b"Windows")


def phone_video(turn):
    """A clip with this matrix, and a track of four locations in three chunks."""
    plain, size = clip(2, 5), len(PLACE)
    end = plain.rindex(b"moov") - 4
    before, _, after = plain[end + 8 :].rpartition(words(1 << 16, 0, 0, 0, 1 << 16))
    table = box(
        "stbl",
        box("stsc", words(0, 2, 1, 2, 1, 2, 1, 1)),
        box("stsz", words(0, 0, 4, *[size] * 4)),
        box("stco", words(0, 3, *[end + 8 + it * size for it in (0, 2, 3)])),
    )
    track = box("trak", box("mdia", box("hdlr", words(0, 0), b"meta", bytes(13)), box("minf", table)))
    return plain[:end] + box("mdat", PLACE * 4) + box("moov", before, turn, after, track)


def phones_and_scanners(pdf):
    portrait = phone_video(words(0, 1 << 16, 0, 0xFFFF0000, 0))
    kept = portrait[: portrait.rindex(b"trak")].replace(PLACE, bytes(len(PLACE)))
    assert kept + b"free" in wrapped(portrait, "endoscopy").PixelData
    assert "mirrored" in store(phone_video(words(0xFFFF0000, 0, 0, 0, 1 << 16)), "endoscopy", status=422)["message"]
    scans = [wrapped(it, "request-form") for it in (b"\xef\xbb\xbf\r\n" + pdf, pdf + bytes(4096))]
    assert [it.InstanceNumber for it in scans] == [1, 2]


def wrapping():
    fill_watched_folder()
    pictures_keep_their_look()
    large_photographs()
    video, pdf, order = clip(2, 5), picture("PDF").replace(PLACE, bytes(len(PLACE))), SETUP["more"]
    phones_and_scanners(pdf)
    for kind in ("endoscopy", "ultrasound"):
        ds = wrapped(video + box("udta", PLACE), kind)
        assert (ds.NumberOfFrames, ds.FrameTime, ds.Rows) == (5, 40, 32) and video in ds.PixelData
    for file, kind in [(picture(turn=6), "request-form"), (picture(), "laboratory-result"), (pdf, "report")]:
        ds = wrapped(file, kind, study="TEST-37")
        listed = [it["standing"] for it in reports() if it["sop_instance_uid"] == ds.SOPInstanceUID]
        assert listed == (["current"] if kind == "report" else [])
    ordered = {"patient": order["patient_id"], "study": order["accession"]}
    for file, kind, more, remedy in [
        (picture("GIF"), "photograph", {}, "save it as JPEG"),
        (picture()[:-40], "photograph", {}, "damaged"),
        (picture().replace(b"\x08\0\x20\0\x30", b"\x08\x40\0\x40\0"), "photograph", {}, "too large"),
        *[(it[:-4], "photograph", {}, "damaged") for it in samples.bitmaps()],
        (samples.colour_png(4095), "photograph", {}, "unusual"),
        (deep_png(), "photograph", {}, "unusual"),
        (video.replace(b"avc1", b"hvc1"), "endoscopy", {}, "convert it"),
        (video[:-9], "endoscopy", {}, "convert it"),
        (pdf[:-20], "report", {}, "scan it again"),
        (pdf, "photograph", {}, "kind does not suit"),
        (pdf, "request-form", ordered, "wait for the images"),
        (picture(), "film", {"study": STUDY}, "study of its own"),
        (picture(), "ultrasound", {"study": order["study_uid"]}, "choose again"),
    ]:
        assert remedy in store(file, kind, status=422, **more)["message"], remedy
    ds = wrapped(picture(), "ultrasound", **ordered)
    assert (ds.StudyInstanceUID, ds.AccessionNumber) == (order["study_uid"], order["accession"])
    assert ds.PatientName == "王试二"
    print(wrapped(picture(), "film").StudyInstanceUID)


def write_altered_copies(files):
    """Each is a ZIP archive with one difference."""
    for name, entries in {
        "byte": {**files, IMAGE: files[IMAGE][:-1] + bytes([files[IMAGE][-1] ^ 1])}.items(),
        "missing": [it for it in files.items() if it[0] != "DICOMDIR"],
        "added": [*files.items(), ("EXTRA.PDF", b"")],
        "stick": [*files.items(), ("System Volume Information/WPSettings.dat", b""), ("._DICOMDIR", b"")],
        "twice": [("INDEX.HTM", b""), *files.items()],
        "list": {**files, HASHES: files[HASHES] + b"\n"}.items(),
        "statement": {**files, STATEMENT: files[STATEMENT].replace(NAME.encode(), "张试二".encode())}.items(),
    }.items():
        with zipfile.ZipFile(FOLDER / f"{name}.zip", "w") as archive:
            for path, content in entries:
                archive.writestr(path, content)


def upload(files: list[bytes]) -> None:
    body = b"".join(b"--part-end\r\nContent-Type: application/dicom\r\n\r\n" + it + b"\r\n" for it in files)
    media_type = 'multipart/related; type="application/dicom"; boundary=part-end'
    ask("/dicom-web/studies", headers={"Content-Type": media_type}, data=body + b"--part-end--")


def records_of(path: Path) -> dict[str, pydicom.Dataset]:
    records = pydicom.dcmread(path).DirectoryRecordSequence
    return {it.ReferencedSOPClassUIDInFile: it for it in records if "ReferencedFileID" in it}


def character_sets_and_records() -> None:
    """Every name is readable, and every record has what DCMTK writes for the same file."""
    files, root = samples.misdeclared_objects(), FOLDER / "classes"
    upload(files)
    zipfile.ZipFile(io.BytesIO(ask(f"/api/v1/media/{samples.STUDY}").content)).extractall(root)
    # pydicom's table of folder names lacks this record type of PS3.3 F.5.
    pydicom.fileset._PREFIXES.setdefault("ANNOTATION", "AN")
    names = [it.load().PatientName for it in FileSet(root / "DICOMDIR")]
    assert names == [NAME] * len(files), names
    dump = subprocess.check_output(["dcmdump", "+U8", "+sd", "+r", "+P", "PatientName", root / "DICOM"])
    assert dump.decode().count(NAME) == len(files)
    subprocess.run(["dcmmkdir", "-q", "+r", "+D", "DCMTK", "DICOM"], cwd=root, check=True)
    ours, theirs = records_of(root / "DICOMDIR"), records_of(root / "DCMTK")
    assert ours.pop(samples.PRIVATE_CLASS).DirectoryRecordType == "PRIVATE"
    for sop_class, record in ours.items():
        ignored = ["SpecificCharacterSet", "ImageType" if record.DirectoryRecordType == "IMAGE" else ""]
        for key in theirs[sop_class]:
            if key.keyword not in ignored and not key.keyword.startswith("Offset"):
                assert record.get(key.keyword) == key.value, (sop_class, key, record)
    assert ours[uid.KeyObjectSelectionDocumentStorage].ConceptNameCodeSequence[0].CodeMeaning == samples.TITLE


def film_sheets():
    upload([file_of(image("2.25.9", PixelSpacing=[1, 4], ImageOrientationPatient=[1, 0, 0, 0, 1, 0]))])
    for study, expected in [(STUDY, f"{NAME}.*Se1Im12"), ("2.25.9", "RL50mm")]:
        sheets = ask(f"/api/v1/media/{study}/sheets?window=-600,1500").content
        text = subprocess.check_output(["pdftotext", "-raw", "-", "-"], input=sheets).decode()
        assert re.search(expected, "".join(text.split())), text


def exporting():
    store(picture(), "photograph", study=STUDY)
    store(picture("PDF"), "report", study=STUDY)
    (FOLDER / "turned.jpg").write_bytes(picture(turn=6))
    (FOLDER / "media.zip").write_bytes(ask(f"/api/v1/media/{STUDY}").content)
    archive, root = zipfile.ZipFile(FOLDER / "media.zip"), FOLDER / "media"
    archive.extractall(root)
    assert all(re.fullmatch(r"([A-Z\d_]{1,8}/)*[A-Z\d_]{1,8}(\.[A-Z]{3})?", name) for name in archive.namelist())
    subprocess.run(["sha256sum", "--check", "--quiet", HASHES], cwd=root, check=True)
    validate(root / "DICOMDIR")
    listed = FileSet()
    listed.load(root / "DICOMDIR", raise_orphans=True)
    assert len(listed) == 17
    for instance in listed:
        ds = instance.load()
        assert instance.PatientName == ds.PatientName == NAME
        assert (instance.SeriesInstanceUID, instance.SOPInstanceUID) == (ds.SeriesInstanceUID, ds.SOPInstanceUID)
        assert ds.file_meta.TransferSyntaxUID == uid.ExplicitVRLittleEndian
    page = ElementTree.parse(root / "IHE_PDI/INDEX.HTM").getroot()
    assert "结节<5mm" in "".join(page.itertext())
    assert [Image.open(root / "IHE_PDI" / it.get("src")).format for it in page.iterfind(".//{*}img")] == ["JPEG"] * 12
    write_altered_copies({name: archive.read(name) for name in archive.namelist()})
    film_sheets()
    character_sets_and_records()
    print(ask("/api/v1/media-key").json()["key"])


def correcting():
    def check(ticket):
        return session.post(SETUP["portal"] + "api/media-checks", json={"ticket": ticket}, timeout=60).json()

    ticket, report = json.loads((FOLDER / "media" / STATEMENT).read_bytes())["ticket"], reports()[0]["sop_instance_uid"]
    assert check(ticket[:20].swapcase() + ticket[20:])["code"] == "not_found"
    assert check(ticket)["state"] == "current"
    ask("/api/v1/reports", json={"study": STUDY, "text": "补充报告"})
    assert check(ticket)["state"] == "report-added"
    ask("/api/v1/reports/withdrawals", json={"study": STUDY, "report": report, "reason": "wrong side"})
    assert check(ticket)["state"] == "report-corrected"
    print(ticket)


if __name__ == "__main__":
    {"wrapping": wrapping, "exporting": exporting, "correcting": correcting}[sys.argv[2]]()
