#!/usr/bin/env python3
"""Writes a package's components.csv and licenses.txt: `components.py TARGET DIR FONT_PACKAGE...`, in the checkout."""

import csv
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

CACHE = Path(os.environ.get("TESSERA_CACHE") or Path.home() / ".cache/tessera")
LICENCE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
BUILD_TOOL = re.compile(r"@types/.*|esbuild|typescript|openapi-typescript")
# A crate declares the licence of its bindings, not that of the library that it compiles.
BUNDLED = {
    "charls-sys": ("CharLS", "BSD-3-Clause"),
    "libmimalloc-sys": ("mimalloc", "MIT"),
    "librocksdb-sys": ("RocksDB", "(Apache-2.0 OR GPL-2.0-only) AND BSD-3-Clause"),
    "lz4-sys": ("LZ4", "BSD-2-Clause"),
    "zstd-sys": ("Zstandard", "BSD-3-Clause OR GPL-2.0-only"),
}
FONTS = {
    "fonts-wqy-microhei": "Apache-2.0 OR GPL-3.0-or-later WITH Font-exception-2.0",
    "fonts-droid-fallback": "Apache-2.0",
    "fonts-dejavu-core": "Bitstream-Vera",
    "fonts-hanazono": "OFL-1.1",
}


class Component(NamedTuple):
    part: str
    name: str
    version: str
    licence: str
    texts: tuple[Path, ...] = ()


def output(*command: str) -> str:
    return subprocess.check_output(command, encoding="utf-8").strip()


def licence_files(folder: Path, pattern: str) -> tuple[Path, ...]:
    files = (it for it in folder.glob(pattern) if LICENCE_FILE.match(it.name) and it.is_file())
    return tuple(sorted(it for it in files if it.suffix not in (".rs", ".js")))


def reachable(roots: Iterable[str], children: Callable[[str], Iterable[str]]) -> set[str]:
    found: set[str] = set()
    pending = set(roots)
    while pending:
        found |= pending
        pending = {child for parent in pending for child in children(parent)} - found
    return found


def linked_crates(target: str) -> set[str]:
    """Each as `NAME vVERSION`. The graph of `cargo metadata` also has crates whose features are off."""
    options = ["--locked", "--workspace", "--edges=normal,no-proc-macro", "--prefix=depth", "--target", target]
    children: dict[str, set[str]] = {}
    path = [""]
    for depth, crate in re.findall(r"^(\d+)(\S+ \S+)", output("cargo", "tree", *options), re.MULTILINE):
        path[int(depth) + 1 :] = [crate]
        children.setdefault(path[-2], set()).add(crate)
    (program,) = (it for it in children[""] if it.startswith("tessera-node "))
    return reachable([program], lambda it: children.get(it, ()))


def crates(target: str) -> Iterator[Component]:
    metadata = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", target))
    packages = {f"{it['name']} v{it['version']}": it for it in metadata["packages"]}
    for crate in (packages[it] for it in linked_crates(target) if packages[it]["source"]):
        name, version, folder = crate["name"], crate["version"], Path(crate["manifest_path"]).parent
        yield Component("program", name, version, crate["license"] or "", licence_files(folder, "**/*"))
        if name in BUNDLED:
            library, licence = BUNDLED[name]
            yield Component("program", library, f"as in {name} {version}", licence)


def runtimes() -> Iterator[Component]:
    yield Component("program", "Rust standard library", output("rustc", "--version").split()[1], "MIT OR Apache-2.0")
    # Only the portable program contains them.
    if prefix := os.environ.get("TESSERA_TOOL_PREFIX"):
        version = output(f"{prefix}gcc", "-dumpfullversion")
        text = CACHE / "portable/compilers/share/licenses/gcc/RUNTIME.LIBRARY.EXCEPTION"
        for name in ("libgcc", "libstdc++"):
            yield Component("program", name, version, "GPL-3.0-or-later WITH GCC-exception-3.1", (text,))


def console() -> Iterator[Component]:
    packages = json.loads(Path("node/console/package-lock.json").read_bytes())["packages"]

    def dependencies(path: str) -> Iterator[str]:
        for name in packages[path].get("dependencies", ()):
            if not BUILD_TOOL.fullmatch(name):
                places = (str(folder / "node_modules" / name) for folder in (Path(path), *Path(path).parents))
                yield next(it for it in places if it in packages)

    for path in reachable(dependencies(""), dependencies):
        name, package = path.rpartition("node_modules/")[2], packages[path]
        texts = licence_files((CACHE / "console" / path).resolve(strict=True), "*")
        yield Component("console", name, package["version"], package.get("license", ""), texts)


def viewer() -> Component:
    package = json.loads((CACHE / "ohif/current/package.json").read_bytes())
    return Component("viewer", package["name"], package["version"], package["license"])


def font(package: str) -> Component:
    version = output("dpkg-query", "--show", "--showformat=${Version}", package)
    return Component("fonts", package, version, FONTS[package])


def write(components: list[Component], folder: Path) -> None:
    with (folder / "components.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows([Component._fields[:4], *(it[:4] for it in components)])
    users: dict[str, list[str]] = {}
    for it in components:
        for path in it.texts:
            text = path.read_text(encoding="utf-8", errors="replace").strip()
            users.setdefault(text, []).append(f"==== {it.name} {it.version}: {path.name}\n")
    sections = (f"{''.join(names)}\n{text}\n\n" for text, names in users.items())
    (folder / "licenses.txt").write_text("".join(sections), encoding="utf-8")


def main(target: str, folder: str, *fonts: str) -> None:
    components = sorted({*crates(target), *runtimes(), *console(), viewer(), *map(font, fonts)})
    if unknown := [it.name for it in components if not it.licence]:
        sys.exit(f"package: these components declare no licence: {', '.join(unknown)}")
    write(components, Path(folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
