"""An awkward PACS: `slow_pacs.py FOLDER PORT GATE`.

It serves the files in FOLDER by study root C-FIND and C-GET, and has no C-MOVE. It silently caps its answers, writes
them in undeclared GBK, and lists a study under its Other Patient IDs if it has one. A retrieval is logged, and then
waits until the file GATE exists.
"""

import fnmatch
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import without_pixels  # noqa: F401
from pydicom import Dataset, dcmread
from pydicom.dataelem import DataElement
from pynetdicom import AE, evt
from pynetdicom.sop_class import SecondaryCaptureImageStorage as Storage
from pynetdicom.sop_class import StudyRootQueryRetrieveInformationModelFind as Find
from pynetdicom.sop_class import StudyRootQueryRetrieveInformationModelGet as Get

CAP = 3
PENDING = 0xFF00
LEVEL_KEYS = {"STUDY": "StudyInstanceUID", "SERIES": "SeriesInstanceUID", "IMAGE": "SOPInstanceUID"}

folder, port, gate = Path(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3])
files = [dcmread(path) for path in sorted(folder.iterdir())]


def indexed(file: Dataset, keyword: str) -> str:
    return str((keyword == "PatientID" and file.get("OtherPatientIDs")) or file.get(keyword) or "")


def matches(file: Dataset, key: DataElement) -> bool:
    wanted, value = str(key.value or ""), indexed(file, key.keyword)
    if not wanted or key.keyword == "QueryRetrieveLevel":
        return True
    if key.VR in ("DA", "TM"):
        first, last = wanted.split("-")
        return first <= value <= (last or "9")
    return fnmatch.fnmatchcase(value, wanted.replace("[", "[[]"))


def select(query: Dataset) -> list[Dataset]:
    return [file for file in files if all(matches(file, key) for key in query)]


def find(event: evt.Event) -> Iterator[tuple[int, Dataset]]:
    query, groups = event.identifier, dict[str, list[Dataset]]()
    for file in select(query):
        groups.setdefault(indexed(file, LEVEL_KEYS[query.QueryRetrieveLevel]), []).append(file)
    for group in list(groups.values())[:CAP]:
        answer = Dataset()
        for key in query:
            text = str(len(group)) if key.keyword.endswith("RelatedInstances") else indexed(group[0], key.keyword)
            answer.add_new(key.tag, key.VR, text.encode("gbk") if key.VR in ("PN", "LO") else text)
        answer.QueryRetrieveLevel = query.QueryRetrieveLevel
        yield PENDING, answer


def get(event: evt.Event) -> Iterator[int | tuple[int, Dataset]]:
    print("retrieving", event.identifier.StudyInstanceUID, flush=True)
    while not gate.exists():
        time.sleep(0.05)
    found = select(event.identifier)
    yield len(found)
    yield from ((PENDING, file) for file in found)


pacs = AE("SLOW")
pacs.add_supported_context(Find)
pacs.add_supported_context(Get)
pacs.add_supported_context(Storage, scu_role=False, scp_role=True)
pacs.start_server(("127.0.0.1", port), block=False, evt_handlers=[(evt.EVT_C_FIND, find), (evt.EVT_C_GET, get)])
print("listening", flush=True)
while True:
    time.sleep(60)
