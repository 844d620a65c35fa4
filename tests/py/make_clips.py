"""Writes an earlier examination of make_film.py's patient, with a cine loop and an H.264 video: `make_clips.py FOLDER`."""

import sys
from pathlib import Path

from make_film import SHARED
from web_samples import clip, file_of, image, video

STUDY = "2.25.36"


def main() -> None:
    shared = {key: value for key, value in SHARED.items() if "Patient" in key and key != "ImageOrientationPatient"}
    shared |= {"StudyDate": "20240101", "StudyDescription": "既往检查"}
    loop = image(STUDY, frames=4, FrameTime=200, **shared)
    film = video(STUDY, clip(), SeriesInstanceUID=f"{STUDY}.2", SOPInstanceUID=f"{STUDY}.2.1", **shared)
    for name, dataset in [("loop", loop), ("video", film)]:
        (Path(sys.argv[1]) / f"{name}.dcm").write_bytes(file_of(dataset))


if __name__ == "__main__":
    main()
