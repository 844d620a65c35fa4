"""Checks how tests/suite.py assigns tests to parts, and which parts it starts, and how tests/one.py finds a test."""

import contextlib
import io
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1]))
import one
import suite

PARTS = [suite.Part(1, "first", ["a"]), suite.Part(2, "second", ["b"]), suite.Part(3, "third", ["c"])]


def rotate(rotation, minutes, failing):
    """Each part takes ten minutes."""
    started = []

    def run(part):
        started.append(part.number)
        return part.number != failing

    with contextlib.redirect_stdout(io.StringIO()) as output:
        has_passed = suite.run_in_rotation(PARTS, rotation, minutes * 60, run, lambda: len(started) * 600)
    not_run = [int(line.split()[0]) for line in output.getvalue().splitlines() if "not run" in line]
    return started, not_run, has_passed


class Cases(unittest.TestCase):
    def test_a_name_leads_to_its_executable_alone(self):
        names = {target: target.test_names() for target in one.read_targets()}
        for name, expected in [
            ("tests::supervisor::the_first_error_of_any_worker_is_the_failure", "tessera_site"),
            ("blocking::tests::blocking_work_returns_its_output_or_its_panic", "tessera_base"),
            ("freshness::only_contents_decide_what_is_recompiled", "system"),
            ("scenario::late_joiner", "scenarios"),
        ]:
            self.assertEqual([target.name for target in names if name in names[target]], [expected])

    def test_parts_take_turns_until_the_deadline_and_the_rest_are_named(self):
        for rotation, minutes, failing, expected in [
            (0, 99, None, ([1, 2, 3], [], True)),
            (5, 11, None, ([3, 1], [2], True)),
            (1, 10, None, ([2], [1, 3], True)),
            (1, -5, None, ([], [1, 2, 3], True)),
            (0, 99, 1, ([1, 2, 3], [], False)),
        ]:
            self.assertEqual(rotate(rotation, minutes, failing), expected)

    def test_a_listed_test_exists_and_is_listed_once(self):
        self.assertEqual(suite.listing_faults(PARTS, {"a", "b", "c", "in_the_gate"}), [])
        faults = suite.listing_faults([*PARTS, suite.Part(4, "fourth", ["a"])], {"a", "b"})
        self.assertEqual(faults, ["no test is named c", "a is listed more than once"])

    def test_a_missing_tool_fails_ci(self):
        for tool in ["browser", "network", "s3"]:
            with tempfile.TemporaryDirectory() as cache:
                Path(cache, "state").mkdir()
                Path(cache, f"state/{tool}-missing").write_text("it is absent\n")
                environment = os.environ | {"TESSERA_CI": "true", "TESSERA_CACHE": cache}
                ran = subprocess.run([suite.__file__, "gate"], cwd=cache, env=environment, capture_output=True)
            self.assertEqual((ran.returncode, ran.stderr.decode()), (1, f"The {tool} tests cannot run: it is absent\n"))

    def test_make_tells_the_suite_about_ci_and_hides_it_from_cargo(self):
        command = ["make", "--silent", "--eval", "probe: ; @echo $${CI-unset} $$TESSERA_CI", "probe"]
        environment = {"PATH": os.environ["PATH"], "HOME": os.environ["HOME"], "CI": "true"}
        printed = subprocess.check_output(command, cwd=Path(__file__).parents[2], env=environment, text=True)
        self.assertEqual(printed, "unset true\n")


unittest.main()
