#!/usr/bin/env python3
"""Runs the checks of a release that CI leaves out, and resumes after an interruption. `make qualify` calls it."""

import argparse
import fcntl
import json
import os
import subprocess
import sys
import time
import tomllib
from dataclasses import asdict, dataclass
from pathlib import Path

from suite import read_parts

# The stage that builds the program for others.
PACKAGE = "package"
SEEDS, SEEDS_PER_PIECE = 2000, 400
FUZZ_SECONDS = 300
# Through these, the caller could change or weaken a check.
UNSET = "MAKEFLAGS MAKEOVERRIDES ARGS PROFILE PROGRAM RELEASES TESSERA_BIN TESSERA_COMPAT TESSERA_GOLDEN"


@dataclass
class Stage:
    name: str
    # Shell commands by name. $QUALIFY is the folder of the records.
    pieces: dict[str, str]
    needs_package: bool = False


@dataclass
class Record:
    commit: str
    command: str
    result: str = "unfinished"
    seconds: float = 0


def release_stages(releases: list[str]) -> list[Stage]:
    version = tomllib.loads(Path("Cargo.toml").read_text())["workspace"]["package"]["version"]
    major, minor, patch = map(int, version.split("-")[0].split("."))
    # Each version has its own seeds, far above those of `make soak`. A repetition after a fix meets the same ones.
    first = (major * 10_000 + minor * 100 + patch) * 1_000_000
    simulate = (
        "make compilers cargo ARGS='build --locked --release -p tessera-simnet'; "
        f'"$CARGO_TARGET_DIR/release/tessera-simnet" --seeds {SEEDS_PER_PIECE}'
    )
    seeds = {str(it): f"{simulate} --seed {it}" for it in range(first, first + SEEDS, SEEDS_PER_PIECE)}
    # As in CI, no part may pass by leaving tests out.
    parts = {str(part.number): f"CI=true make test-long PART={part.number}" for part in read_parts()}
    parsers = sorted(it.stem for it in Path("fuzz/src/bin").glob("*.rs"))
    package = (
        'rm -rf "$QUALIFY"/{packages,unpacked}; OUT="$QUALIFY/packages" make package; mkdir "$QUALIFY/unpacked"; '
        'tar -xzf "$QUALIFY"/packages/*.tar.gz -C "$QUALIFY/unpacked" --strip-components=1'
    )
    install = 'tests/bootstrap.sh browser; packaging/check.sh package "$QUALIFY"/packages/*'
    packaged = 'make PROGRAM="$QUALIFY/unpacked/bin/tessera"'
    # The optimised programs come last, because a fix for an earlier stage would make them outdated.
    return [
        Stage("check-api", {"all": "make check-api"}),
        Stage("fuzz", {it: f"make fuzz ARGS='--seconds {FUZZ_SECONDS} {it}'" for it in parsers}),
        Stage("seeds", seeds),
        Stage("test-long", {"gate": "CI=true make test"} | parts),
        Stage(PACKAGE, {"all": package}),
        Stage("test-package", {it: f"{install}.{it}" for it in ["deb", "rpm", "tar.gz"]}, needs_package=True),
        Stage("test-release", {"all": f"{packaged} test-release"}, needs_package=True),
        Stage("test-upgrade", {it: f"{packaged} test-upgrade RELEASES={it}" for it in releases}, needs_package=True),
        Stage("rehearsal", {"all": f"{packaged} rehearsal ARGS='--size full'"}, needs_package=True),
        Stage("test-git-install", {"all": "make test-git-install"}),
    ]


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], text=True).rstrip()


class Runner:
    def __init__(self, stages: list[Stage], folder: Path) -> None:
        self.stages = {it.name: it for it in stages}
        self.folder = folder
        self.commit = git("rev-parse", "HEAD")

    def path(self, stage: Stage, piece: str, suffix: str) -> Path:
        return self.folder / stage.name / f"{piece}.{suffix}"

    def read(self, stage: Stage, piece: str) -> Record | None:
        """A damaged record, or one of another command, counts as none."""
        try:
            record = Record(**json.loads(self.path(stage, piece, "json").read_text()))
        except (FileNotFoundError, ValueError, TypeError):
            return None
        return record if record.command == stage.pieces[piece] else None

    def passed_at(self, stage: Stage, piece: str) -> str | None:
        record = self.read(stage, piece)
        return record.commit if record and record.result == "passed" else None

    def remaining(self, stage: Stage) -> list[str]:
        return [it for it in stage.pieces if not self.passed_at(stage, it)]

    def require_unchanged(self) -> None:
        if changes := git("status", "--porcelain", "--untracked-files=normal"):
            sys.exit(f"qualify: a result must belong to a commit. Commit or remove these changes:\n{changes}")
        if git("rev-parse", "HEAD") != self.commit:
            sys.exit("qualify: the commit changed during the run. Run it again.")

    def run_piece(self, stage: Stage, piece: str) -> bool:
        record, began = Record(self.commit, stage.pieces[piece]), time.monotonic()
        file, log = self.path(stage, piece, "json"), self.path(stage, piece, f"{self.commit[:8]}.log")
        file.parent.mkdir(exist_ok=True)
        file.write_text(json.dumps(asdict(record)))
        print(f"{stage.name} {piece}: running, see {log}", flush=True)
        environment = {name: value for name, value in os.environ.items() if name not in UNSET.split()}
        # Appending keeps the evidence of a failure that does not recur.
        with log.open("a") as output:
            print(f"=== {time.strftime('%F %T')} {record.command}", file=output, flush=True)
            status = subprocess.call(
                ["bash", "-euo", "pipefail", "-c", record.command],
                env=environment | {"QUALIFY": str(self.folder)},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        self.require_unchanged()
        record.result, record.seconds = "FAILED" if status else "passed", round(time.monotonic() - began)
        file.write_text(json.dumps(asdict(record)))
        print(f"{stage.name} {piece}: {record.result}", flush=True)
        return status == 0

    def run(self, chosen: list[Stage], repeat: bool) -> None:
        self.require_unchanged()
        for stage in chosen if repeat else []:
            for piece in stage.pieces:
                self.path(stage, piece, "json").unlink(missing_ok=True)
        package, tried_package = self.stages[PACKAGE], False
        for stage in filter(self.remaining, chosen):
            # A result names this commit, so the program must be of this commit too.
            if (stage is package or stage.needs_package) and self.passed_at(package, "all") != self.commit:
                is_built = not tried_package and self.run_piece(package, "all")
                tried_package = True
                if not is_built:
                    continue
            for piece in self.remaining(stage):
                self.run_piece(stage, piece)

    def print_table(self) -> None:
        row, failures = "{:<17} {:<10} {:>6} {:>7}  {}".format, []
        print(f"\nThe current commit is {self.commit[:8]}. Records and logs are in {self.folder}.")
        print(row("Stage", "Result", "Pieces", "Minutes", "Commit"))
        for stage in self.stages.values():
            records = {piece: it for piece in stage.pieces if (it := self.read(stage, piece))}
            failed = [(piece, it.commit) for piece, it in records.items() if it.result == "FAILED"]
            failures += [self.path(stage, piece, f"{commit[:8]}.log") for piece, commit in failed]
            left, total = len(self.remaining(stage)), len(stage.pieces)
            result = "FAILED" if failed else "not run" if not records else "unfinished" if left else "passed"
            commits = dict.fromkeys(it.commit for it in records.values())
            shown = ", ".join(it[:8] + ("" if it == self.commit else " (OLDER COMMIT)") for it in commits)
            minutes = round(sum(it.seconds for it in records.values()) / 60)
            print(row(stage.name, result, f"{total - left}/{total}", minutes, shown))
        for log in failures:
            print(f"Failed: {log}")


def main(stages: list[Stage], folder: Path, arguments: list[str]) -> int:
    names = [it.name for it in stages]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("stage", nargs="*", help=f"by default all: {', '.join(names)}")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--repeat", action="store_true", help="forget the named stages' results first")
    mode.add_argument("--table", action="store_true", help="only print the results")
    options = parser.parse_args(arguments)
    if set(options.stage) - set(names) or (options.repeat and not options.stage):
        parser.error(f"name some of these stages: {', '.join(names)}")
    runner, chosen = Runner(stages, folder), [it for it in stages if it.name in (options.stage or names)]
    if not options.table:
        folder.mkdir(parents=True, exist_ok=True)
        with (folder / "lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                sys.exit("qualify: another run is in progress; --table shows its results")
            try:
                runner.run(chosen, options.repeat)
            except KeyboardInterrupt:
                print("\nInterrupted. Run it again without --repeat to resume.")
    runner.print_table()
    return int(any(map(runner.remaining, chosen)))


if __name__ == "__main__":
    cache = Path(os.environ["TESSERA_CACHE"]).absolute()
    sys.exit(main(release_stages(os.environ["RELEASES"].split()), cache / "qualify", sys.argv[1:]))
