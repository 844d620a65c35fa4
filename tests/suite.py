#!/usr/bin/env python3
"""Runs a selection of the built tests. The Makefile calls it after bootstrap and the build.

A test belongs to the part of long.toml that names it, and otherwise to the gate, so each is in exactly one place.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

CACHE = Path(os.environ.get("TESSERA_CACHE") or Path.home() / ".cache/tessera")
PARTS = Path(__file__).with_name("long.toml")
# Nodes refuse images on a nearly full disk, so dozens of tests would fail for that one reason.
FREE_MB_MIN = 8192
# What bootstrap may be unable to provide, and the text in the names of the black-box tests that need it.
OPTIONAL_TOOLS = {"browser": "browser::", "network": "network::network", "s3": "::s3_"}
WORKSPACE = ["--locked", "--workspace"]


@dataclass
class Part:
    number: int
    about: str
    tests: list[str] = field(default_factory=list)
    # Targets of the Makefile, which run after the tests.
    make: list[str] = field(default_factory=list)


def read_parts() -> list[Part]:
    tables = tomllib.loads(PARTS.read_text(encoding="utf-8"))
    return [Part(number=int(number), **table) for number, table in tables.items()]


def listing_faults(parts: list[Part], existing: set[str]) -> list[str]:
    listed = Counter(name for part in parts for name in part.tests)
    unknown = [f"no test is named {name}" for name in listed if name not in existing]
    repeated = [f"{name} is listed more than once" for name, count in listed.items() if count > 1]
    return unknown + repeated


def has_nextest() -> bool:
    return subprocess.run(["cargo", "nextest", "--version"], capture_output=True).returncode == 0


def check_listing(parts: list[Part]) -> None:
    command = ["cargo", "nextest", "list", *WORKSPACE, "--cargo-quiet", "--message-format=json"]
    binaries = json.loads(subprocess.check_output(command))["rust-suites"].values()
    existing = {name for binary in binaries for name in binary["testcases"]}
    if faults := listing_faults(parts, existing):
        sys.exit("\n".join(f"{PARTS}: {fault}" for fault in faults))


def missing_tools() -> dict[str, str]:
    """The reason that bootstrap recorded for each tool that it could not provide."""
    files = {tool: CACHE / f"state/{tool}-missing" for tool in OPTIONAL_TOOLS}
    return {tool: file.read_text().strip() for tool, file in files.items() if file.exists()}


def check_machine() -> None:
    if os.environ.get("TESSERA_CI") and (missing := missing_tools()):
        sys.exit("\n".join(f"The {tool} tests cannot run: {reason}" for tool, reason in missing.items()))
    folder = tempfile.gettempdir()
    free_mb = shutil.disk_usage(folder).free >> 20
    if free_mb < FREE_MB_MIN:
        sys.exit(f"The tests need {FREE_MB_MIN} MB in {folder}, which has {free_mb} MB. Free some, or set TMPDIR.")


def succeeds(*command: str) -> bool:
    return subprocess.call(command) == 0


def run_nextest(selected: str, report: str) -> bool:
    for tool in missing_tools():
        selected = f"({selected}) - (package(tessera-tests) & test({OPTIONAL_TOOLS[tool]}))"
    # Without a browser, a part may have no test left.
    if_empty = "--no-tests=warn" if missing_tools() else "--no-tests=fail"
    has_passed = succeeds("cargo", "nextest", "run", *WORKSPACE, "--ignore-default-filter", if_empty, "-E", selected)
    # nextest writes each test's time below the clone, whatever the build directory is.
    times = Path("target/nextest/default/junit.xml")
    if times.exists():
        shutil.move(times, CACHE / report)
    return has_passed


def run_cargo_test(*filters: str) -> bool:
    print("cargo-nextest is missing (cargo install --locked cargo-nextest), so the tests run one at a time.")
    skipped = [f"--skip={OPTIONAL_TOOLS[tool]}" for tool in missing_tools()]
    return succeeds("cargo", "test", *WORKSPACE, "--tests", "--", "--test-threads=1", *skipped, *filters)


def any_of(names: list[str]) -> str:
    return " | ".join(f"test(={name})" for name in names)


def run_gate(parts: list[Part]) -> bool:
    long_tests = [name for part in parts for name in part.tests]
    if not has_nextest():
        return run_cargo_test(*(f"--skip={name}" for name in long_tests))
    check_listing(parts)
    return run_nextest(f"not ({any_of(long_tests)})", "junit.xml")


def run_quick(parts: list[Part]) -> bool:
    if not has_nextest():
        return succeeds("cargo", "test", *WORKSPACE, "--bins", "--test", "tidy")
    long_tests = [name for part in parts for name in part.tests]
    return succeeds("cargo", "nextest", "run", *WORKSPACE, "--profile=quick", "-E", f"not ({any_of(long_tests)})")


def run_group(tool: str) -> bool:
    if not has_nextest():
        return run_cargo_test(OPTIONAL_TOOLS[tool])
    return run_nextest(f"package(tessera-tests) & test({OPTIONAL_TOOLS[tool]})", f"junit-{tool}.xml")


def run_part(part: Part) -> bool:
    results = []
    if part.tests and has_nextest():
        results.append(run_nextest(any_of(part.tests), f"junit-{part.number}.xml"))
    elif part.tests:
        results.append(run_cargo_test(*part.tests))
    if part.make:
        results.append(succeeds("make", "--no-print-directory", *part.make))
    return all(results)


def run_in_rotation(
    parts: list[Part], rotation: int, start_within: float, run: Callable[[Part], bool], clock: Callable[[], float]
) -> bool:
    """Runs the parts in turn, starts none after `start_within` seconds, and prints what became of each."""
    deadline = clock() + start_within
    first = rotation % len(parts)
    results = {}
    have_all_passed = True
    for part in parts[first:] + parts[:first]:
        began = clock()
        if began >= deadline:
            break
        print(f"\nPart {part.number}: {part.about}", flush=True)
        has_passed = run(part)
        have_all_passed &= has_passed
        results[part.number] = f"{'passed' if has_passed else 'FAILED'} in {(clock() - began) / 60:.0f} min"
    print("\nParts of `make test-long`; run one with PART=NUMBER")
    for part in parts:
        print(f"{part.number:4}  {results.get(part.number, 'not run'):17} {part.about}")
    return have_all_passed


def main() -> int:
    parts = read_parts()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("selection", choices=["gate", "long", "quick", "browser", "network"])
    parser.add_argument("--part", type=int, action="append", choices=[part.number for part in parts])
    parser.add_argument("--rotation", type=int, default=0, help="begin this many parts after the first")
    parser.add_argument("--start-before", type=float, default=float("inf"), help="the Unix time for the last start")
    options = parser.parse_args()
    check_machine()
    match options.selection:
        case "gate":
            has_passed = run_gate(parts)
        case "quick":
            has_passed = run_quick(parts)
        case "long":
            if has_nextest():
                check_listing(parts)
            chosen = [part for part in parts if not options.part or part.number in options.part]
            start_within = options.start_before - time.time()
            has_passed = run_in_rotation(chosen, options.rotation, start_within, run_part, time.monotonic)
        case tool:
            has_passed = run_group(tool)
    # Last of all, where it is read.
    for tool, reason in missing_tools().items():
        print(f"Without the {tool} tests: {reason}")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
