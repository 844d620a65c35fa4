"""Writes terms.txt: the words of the defined terms in PS3.3, and of the body parts and codes in PS3.16.

Usage: terms.py DIR PACKAGES > terms.txt. DIR is as for attributes.py; PACKAGES holds pydicom 3.0 and highdicom 0.28.
"""

import json
import re
import runpy
import sys
import textwrap
from pathlib import Path

# Terms of later editions, and makers' terms that converters and viewers rely on.
EXTRA = """LABELMAP DCMR MOSAIC ND NORM DIS MOCO TRACEW FFE GEMS CSA SOM SPI HELIX HELICAL MIP REFORMATTED SCREEN SAVE
DWI BOLD FLAIR RCBF RCBV SAT RID VFRAME"""


def write(kind: str, texts: list[str]) -> None:
    words = {word.lower() for text in texts for word in re.findall("[A-Za-z]{2,}", text)}
    for line in textwrap.wrap(" ".join(sorted(words)), 110):
        print(kind, line)


def main() -> None:
    standard, packages = map(Path, sys.argv[1:])
    sections = list(json.loads((standard / "references.json").read_text()).values())
    for kind in ["module", "macro"]:
        sections += {it["description"] for it in json.loads((standard / f"{kind}_to_attributes.json").read_text())}
    terms = re.findall(r"\b[A-Z0-9_]{2,}\b", re.sub("<[^>]*>", " ", " ".join(sections)))
    body_parts = json.loads((packages / "highdicom/_standard/anatomic_regions.json").read_text())
    schemes = runpy.run_path(str(packages / "pydicom/sr/_concepts_dict.py"))["concepts"]
    codes = [it for scheme in schemes.values() for concept in scheme.values() for it in concept.items()]
    print("# The words that may stay in code strings and in codes, written by terms.py.")
    write("term", [*terms, *body_parts, EXTRA])
    write("code", [f"{value} {meaning}" for value, (meaning, _) in codes])


main()
