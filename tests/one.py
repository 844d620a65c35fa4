#!/usr/bin/env python3
"""Builds and runs only the tests whose full name contains a text: `make test-one TEST=TEXT`.

Cargo can list tests only after building them all, so their executables are found by reading the sources.
"""

import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import suite

# Selecting these too gives the dependencies the features of the whole workspace, so that none is compiled again.
FEATURE_PACKAGES = ["tessera-node", "tessera-tests"]
# An inline module or a test function.
ITEM = re.compile(r"^\s*mod (?P<module>\w+) \{|#\[(?:tokio::)?test\b[^{]*?\bfn (?P<test>\$?\w+)", re.MULTILINE)
# A name in a list from which a macro makes tests.
LISTED_NAME = re.compile(r"^    (\w+),$", re.MULTILINE)


@dataclass(frozen=True)
class Target:
    package: str
    kind: str
    name: str
    root: Path

    def cargo_arguments(self) -> list[str]:
        packages = [f"--package={package}" for package in (self.package, *FEATURE_PACKAGES)]
        return ["--locked", *packages, "--lib" if self.kind == "lib" else f"--{self.kind}={self.name}"]

    def test_names(self) -> list[str]:
        folder = self.root.parent
        owns_folder = self.kind == "lib" or (self.root.stem == "main" and not (folder / "lib.rs").exists())
        files = sorted(folder.rglob("*.rs")) if owns_folder else [self.root]
        names = []
        for file in files:
            parts = () if file == self.root else file.relative_to(folder).with_suffix("").parts
            names += names_in(file.read_text(encoding="utf-8"), [part for part in parts if part != "mod"])
        return names


def names_in(source: str, modules: list[str]) -> list[str]:
    """The full names of a file's tests. An indented test belongs to the inline module that began last."""
    names = []
    inline: list[str] = []
    for item in ITEM.finditer(source):
        if item["module"]:
            inline = [item["module"]]
            continue
        is_indented = source.endswith(" ", 0, item.start())
        path = modules + inline if is_indented else modules
        tests = LISTED_NAME.findall(source) if item["test"].startswith("$") else [item["test"]]
        names += ["::".join([*path, test]) for test in tests]
    return names


def read_targets() -> list[Target]:
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"]))
    return [
        Target(package=package["name"], kind=target["kind"][0], name=target["name"], root=Path(target["src_path"]))
        for package in metadata["packages"]
        for target in package["targets"]
        if target["test"]
    ]


def run(target: Target, text: str) -> bool:
    cargo = ["tests/freshness.sh", "cargo"]
    if target.name == "system":
        if not suite.succeeds("tests/bootstrap.sh", "test"):
            return False
        if not suite.succeeds(*cargo, "build", *suite.WORKSPACE, "--bin=tessera"):
            return False
    if not suite.has_nextest():
        return suite.succeeds(*cargo, "test", *target.cargo_arguments(), text, "--", "--test-threads=1")
    selection = ["--ignore-default-filter", "-E", f"package({target.package})", text]
    return suite.succeeds(*cargo, "nextest", "run", *target.cargo_arguments(), "--status-level=pass", *selection)


def main() -> int:
    text = os.environ.get("TEST", "").strip()
    if not text:
        sys.exit("Name a test, or a part of its name: make test-one TEST=tests::supervisor")
    targets = [target for target in read_targets() if any(text in name for name in target.test_names())]
    if not targets:
        sys.exit(f"No test's name contains {text!r}. For a case of `run_cases`, name the test that runs it.")
    if not suite.succeeds("tests/bootstrap.sh", "build"):
        return 1
    os.environ.setdefault("TESSERA_ANY_HOUR", "1")
    results = [run(target, text) for target in targets]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
