"""Uploads pydicom's real files and awkward variants, retrieves them as JPEG-LS in every way, and compares the samples.

Usage: retrieve_jpeg_ls.py URL DICOM_PORT OWN_PORT FOLDER PIXELS_MAX.
The devices SLOW, which is configured for JPEG-LS, and FAST
are registered at OWN_PORT. Prints one JSON object: each file's name with what it came as when JPEG-LS was preferred,
required, and preferred for its frames.
"""

import io
import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pydicom
import requests
from dicomweb_client import DICOMwebClient
from pydicom import uid
from pydicom.data import get_testdata_file
from pydicom.encaps import generate_frames
from pydicom.pixels import pixel_array
from pynetdicom import AE, ALL_TRANSFER_SYNTAXES, build_role, evt, sop_class
from store_all import carried_files
from web_transcoding import attributes

URL, PORT, OWN_PORT, FOLDER, PIXELS_MAX = sys.argv[1:]
LS, EXPLICIT = uid.JPEGLSLossless, uid.ExplicitVRLittleEndian
GET = sop_class.StudyRootQueryRetrieveInformationModelGet
MOVE = sop_class.StudyRootQueryRetrieveInformationModelMove
# The variants and a report share one study.
STUDY = "2.25.1"
session = requests.Session()


def variants():
    ct = pixel_array(get_testdata_file("CT_small.dcm"))
    noise = np.random.default_rng(1).integers(0, 1 << 16, (2, 1024, 1024))
    # Its first frame compresses, to more than the node sends at once.
    noise[0] >>= 6
    for name, pixels, stored, signed, frames in (
        ("signed_12", ct // 2 - 500, 12, 1, 1),
        ("unsigned_12", ct, 12, 0, 1),
        ("unsigned_8_of_16", ct // 16, 8, 0, 1),
        ("overlay_in_last_frame", np.stack([ct, ct | 0x4000]), 12, 0, 2),
        ("noise_in_last_frame", noise, 16, 0, 2),
        ("undeclared_frame", np.stack([ct, ct]), 16, 1, 1),
    ):
        ds = pydicom.dcmread(get_testdata_file("CT_small.dcm"))
        ds.PixelData, (ds.Rows, ds.Columns) = pixels.astype("<u2").tobytes(), pixels.shape[-2:]
        ds.BitsStored, ds.HighBit, ds.PixelRepresentation, ds.NumberOfFrames = stored, stored - 1, signed, frames
        yield name, ds
    yield "report", pydicom.dcmread(get_testdata_file("reportsi.dcm"))


def real_files():
    for path in (it for it in carried_files() if it.suffix == ".dcm"):
        try:
            ds = pydicom.dcmread(path)
            if ds.Rows * ds.Columns * int(ds.get("NumberOfFrames") or 1) > int(PIXELS_MAX):
                continue
            if not ds.file_meta.TransferSyntaxUID.is_compressed:
                pixel_array(ds)
            ds.save_as(io.BytesIO())
        except Exception:  # No image, or none that pydicom can read.
            continue
        yield path.name, ds


def get(url, *syntaxes, media="application/dicom"):
    """The transfer syntax and the body of each part. None if the node refuses or breaks off."""
    accept = ", ".join(f'multipart/related; type="{media}"; transfer-syntax={it}' for it in syntaxes)
    try:
        answer = session.get(url, headers={"Accept": accept})
    except (requests.exceptions.ChunkedEncodingError, requests.ConnectionError):
        return None
    if answer.status_code in (406, 422):
        return None
    answer.raise_for_status()
    boundary = answer.headers["Content-Type"].split("boundary=")[1].encode()
    parts = (it[:-2].split(b"\r\n\r\n", 1) for it in answer.content.split(b"--" + boundary)[1:-1])
    return [(head.split(b"transfer-syntax=")[1].split()[0].decode(), body) for head, body in parts]


def read(parts):
    [(syntax, body)] = parts
    ds = pydicom.dcmread(io.BytesIO(body))
    assert ds.file_meta.TransferSyntaxUID == syntax
    return ds


def samples(ds):
    return pixel_array(ds, raw=True, correct_unused_bits=False)


def check_decoders(encoded, plain):
    found, source, target = read(encoded), Path(FOLDER, "encoded"), Path(FOLDER, "decoded")
    source.write_bytes(encoded[0][1])
    subprocess.run(["dcmdjpls", "-q", source, target], check=True)
    assert np.array_equal(samples(target), samples(plain)), "DCMTK's samples"
    assert np.array_equal(samples(found), samples(plain)), "pydicom's samples"
    assert attributes(found) == attributes(plain), "attributes"
    assert found.SamplesPerPixel == 1 or found.PlanarConfiguration == 0
    for keyword in ("PhotometricInterpretation", "LossyImageCompression"):
        assert found.get(keyword) == plain.get(keyword), keyword


def check_frames(url, count, required):
    numbers = [count, 1]
    url, octets = f"{url}/frames/{count},1", "application/octet-stream"
    preferred, stored = get(url, LS, "*", media=octets), get(url, "*", media=octets)
    assert get(url, "*", LS, media=octets) == stored
    if required:
        frames = list(generate_frames(read(required).PixelData, number_of_frames=count))
        expected = [(LS, frames[number - 1]) for number in numbers]
        assert get(url, LS, media="image/jls") == expected and preferred in (expected, stored), "frames"
    return "stored" if preferred == stored else "encoded"


def check_web(ds):
    uids = (ds.StudyInstanceUID, ds.SeriesInstanceUID, ds.SOPInstanceUID)
    url = "{}/dicom-web/studies/{}/series/{}/instances/{}".format(URL, *uids)
    stored, preferred, required, plain = get(url, "*"), get(url, LS, "*"), get(url, LS), get(url, EXPLICIT)
    assert read(stored).get("PixelData") == ds.get("PixelData") and get(url, "*", LS) == stored
    assert preferred in (stored, required)
    if "Rows" not in ds:
        assert preferred == stored and read(required) == read(plain)
        return "no pixels"
    if required not in (None, stored):
        check_decoders(required, read(plain) if uid.UID(stored[0][0]).is_compressed else ds)
    if plain:
        query = dict(studyUID=uids[0], seriesUID=uids[1], objectUID=uids[2], requestType="WADO", transferSyntax=LS)
        body = session.get(f"{URL}/dicom-web/wado", params={**query, "contentType": "application/dicom"}).content
        assert body in [it[0][1] for it in ([preferred] if preferred[0][0] == LS else [plain, required]) if it]
    kinds = ["stored" if it == stored else "encoded" if it else "refused" for it in (preferred, required)]
    return " ".join([*kinds, check_frames(url, int(ds.get("NumberOfFrames") or 1), required)])


def check_study(found, sent, encoded):
    """Exactly the first `encoded` of the objects came as JPEG-LS."""
    found = {it.SOPInstanceUID: it for it in found}
    assert len(found) == len(sent), list(found)
    for index, ds in enumerate(sent):
        it = found[ds.SOPInstanceUID]
        assert (it.file_meta.TransferSyntaxUID == LS) == (index < encoded), index
        assert (samples(it).tobytes() if index < encoded else it.get("PixelData")) == ds.get("PixelData"), index


def check_dimse(sent):
    received, classes, query = [], {it.SOPClassUID for it in sent}, pydicom.Dataset()
    query.QueryRetrieveLevel, query.StudyInstanceUID = "STUDY", STUDY
    handlers = [(evt.EVT_C_STORE, lambda it: received.append(pydicom.dcmread(io.BytesIO(it.encoded_dataset()))) or 0)]
    for syntaxes, destination, encoded in (
        ([LS, EXPLICIT], None, 3),
        ([EXPLICIT, LS], None, 0),
        ([LS], None, 5),
        (ALL_TRANSFER_SYNTAXES, "SLOW", 3),
        (ALL_TRANSFER_SYNTAXES, "FAST", 0),
        ([uid.ImplicitVRLittleEndian], "SLOW", 0),
    ):
        device = AE("FAST")
        device.add_requested_context(MOVE if destination else GET)
        for name in classes:
            device.add_supported_context(name, syntaxes)
            for syntax in syntaxes[:2]:
                device.add_requested_context(name, syntax)
        if destination:
            device.start_server(("127.0.0.1", int(OWN_PORT)), block=False, evt_handlers=handlers)
        roles = [build_role(name, scp_role=True) for name in classes]
        peer = device.associate("127.0.0.1", int(PORT), ae_title="TESSERA", ext_neg=roles, evt_handlers=handlers)
        answers = list(peer.send_c_move(query, destination, MOVE) if destination else peer.send_c_get(query, GET))
        peer.release()
        device.shutdown()
        if syntaxes == [LS]:
            # Noise and the undeclared frame fail alone, and the association goes on.
            assert answers[-1][0].NumberOfFailedSuboperations == 2 and len(received) == encoded, answers[-1]
        else:
            assert answers[-1][0].Status == 0, answers[-1]
            check_study(received, sent, encoded)
        received.clear()
    # DCMTK proposes all syntaxes in one context, which must then suit every object.
    folder = Path(FOLDER, "got")
    folder.mkdir()
    options = f"-S +xt +B -aet FAST -aec TESSERA -k 8,52=STUDY -k StudyInstanceUID={STUDY}"
    subprocess.run(["getscu", *options.split(), "127.0.0.1", PORT], check=True, cwd=folder)
    check_study(map(pydicom.dcmread, folder.iterdir()), sent, 0)


def main():
    client, results, study = DICOMwebClient(f"{URL}/dicom-web"), {}, dict(variants())
    for number, (name, ds) in enumerate((*study.items(), *real_files())):
        ds.StudyInstanceUID = ds.PatientID = STUDY if name in study else f"{STUDY}.{number}"
        ds.SeriesInstanceUID, ds.SOPInstanceUID = f"2.25.2.{number}", f"2.25.3.{number}"
        ds.SOPClassUID = ds.get("SOPClassUID") or uid.SecondaryCaptureImageStorage
        print(name, file=sys.stderr)
        client.store_instances([ds])
        results[name] = check_web(ds)
    sent = list(study.values())
    check_study((read([it]) for it in get(f"{URL}/dicom-web/studies/{STUDY}", LS, "*")), sent, 3)
    check_dimse(sent)
    print(json.dumps(results))


if __name__ == "__main__":
    main()
