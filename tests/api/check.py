#!/usr/bin/env python3
"""Compares the library crates with a release: `check.py COMMIT [CRATE...]`. `make check-api` runs it.

Fails on every finding of cargo-semver-checks. That tool would compile each crate's dependencies separately, so it is
given descriptions from one `cargo doc` of each workspace.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CACHE = Path(os.environ["TESSERA_CACHE"]) / "api"
OUTPUT = Path(os.environ["CARGO_TARGET_DIR"]) / "doc"
FLAGS = "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow"
TEST_CRATES = {"tessera_tests", "tessera_fuzz"}


def describe(sources, folder, **environment):
    """Writes the rustdoc JSON of a workspace's libraries to a new folder."""
    for stale in OUTPUT.glob("tessera_*.json"):
        stale.unlink()
    environment = os.environ | environment | {"RUSTDOC": str(HERE / "rustdoc.sh"), "RUSTDOCFLAGS": FLAGS}
    command = ["cargo", "doc", "--locked", "--workspace", "--lib", "--no-deps", "--quiet"]
    subprocess.run(command, cwd=sources, env=environment, check=True)
    partial = Path(tempfile.mkdtemp(dir=CACHE))
    for file in OUTPUT.glob("tessera_*.json"):
        shutil.move(file, partial)
    shutil.rmtree(folder, ignore_errors=True)
    partial.rename(folder)
    return folder


def baseline(commit):
    """The release's descriptions. They are cached for each compiler, since their format depends on it."""
    folder = CACHE / f"{commit}-{subprocess.check_output(['rustc', '--version'], text=True).split()[1]}"
    if not folder.exists():
        with tempfile.TemporaryDirectory() as sources:
            archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
            subprocess.run(["tar", "--extract", "--touch"], cwd=sources, input=archive, check=True)
            describe(sources, folder, CARGO_INCREMENTAL="0")
    return folder


def findings(released, current):
    """One crate's breaking changes, each as `CRATE LINT ITEM`."""
    if not current.exists():
        return {f"{released.stem} crate_missing"}
    # By the version numbers, 0.4 to 0.5 is a major release, in which anything may break.
    command = [CACHE / "bin/cargo-semver-checks", "semver-checks", "--release-type=minor", "--color=never"]
    command += ["--baseline-rustdoc", released, "--current-rustdoc", current]
    result = subprocess.run(command, capture_output=True, text=True)
    found = set()
    for lint, items in re.findall(r"^--- failure (\w+):.*?^Failed in:\n(.*?)(?:\n\n|\Z)", result.stdout, re.M | re.S):
        for item in items.strip().splitlines():
            found.add(f"{released.stem} {lint} " + re.sub(r",? in (file )?\S+:\d+$", "", item.strip()))
    if result.returncode != 0 and not (found and "Summary" in result.stderr):
        sys.exit(f"cargo-semver-checks failed on {released.stem}:\n{result.stdout}{result.stderr}")
    return found


def compare(released, current, crates):
    breaks = 0
    crates = crates or sorted({file.stem for file in released.iterdir()} - TEST_CRATES)
    if not crates:
        sys.exit(f"{released} describes no crate; delete it and run the check again")
    for crate in crates:
        broken = sorted(findings(released / f"{crate}.json", current / f"{crate}.json"))
        print(f"{crate}: {len(broken)} breaks", *broken, sep="\n  ", flush=True)
        breaks += len(broken)
    if breaks:
        sys.exit(f"{breaks} changes break the released API. Undo them; see docs/internals/contributing.md.")


if __name__ == "__main__":
    compare(baseline(sys.argv[1]), describe(ROOT, CACHE / "current"), sys.argv[2:])
