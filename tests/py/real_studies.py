"""Writes each named file of pydicom-data as a study of its own, all of one generated patient. Pixels stay as they are.

An absolute path names any other file. With the suffix `:decoded`, a losslessly compressed file is written uncompressed.
Prints one JSON object a file: file, study, sop_instance, patient_id.
"""

import argparse
import json
import subprocess
import warnings
from pathlib import Path

import pydicom
from make_ct import sample_path
from pydicom.uid import JPEGLosslessSV1


def decoded(path: str, to: Path) -> pydicom.Dataset:
    ds = pydicom.dcmread(path)
    if ds.file_meta.TransferSyntaxUID == JPEGLosslessSV1:
        subprocess.run(["dcmdjpeg", path, to], check=True)
        return pydicom.dcmread(to)
    ds.decompress()
    return ds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("names", nargs="+")
    parser.add_argument("--patient", required=True)
    parser.add_argument("--issuer", required=True)
    arguments = parser.parse_args()
    warnings.simplefilter("ignore")
    for number, named in enumerate(arguments.names, 1):
        name, _, form = named.partition(":")
        file, root = arguments.folder / f"{number:05}.dcm", f"2.25.5{number:09}"
        path = name if Path(name).is_absolute() else sample_path(name)
        ds = decoded(path, file) if form == "decoded" else pydicom.dcmread(path)
        ds.PatientName, ds.PatientID, ds.IssuerOfPatientID = "Ceshi^Transfer", arguments.patient, arguments.issuer
        ds.PatientBirthDate, ds.PatientSex = "", "O"
        ds.StudyInstanceUID, ds.SeriesInstanceUID, ds.SOPInstanceUID = f"{root}1", f"{root}2", f"{root}3"
        ds.save_as(file, enforce_file_format=True)
        uids = {"study": ds.StudyInstanceUID, "sop_instance": ds.SOPInstanceUID}
        print(json.dumps({"file": str(file), "patient_id": ds.PatientID, **uids}))


if __name__ == "__main__":
    main()
