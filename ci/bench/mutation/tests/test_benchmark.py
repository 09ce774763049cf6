"""Checks how the runner counts and resumes, with a script in the place of ackproof."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from subjects import HERE

HARMFUL = "http/consumer/post/swap"
HARMLESS = "http/consumer/commit-offsets/swallow"


class BenchmarkTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)

    def benchmark(self, exit_code: int, *arguments: str, scenario: str = "replay") -> str:
        report = json.dumps({"cells": [{"scenario": f"try/{scenario}", "outcome": "fail"}]})
        binary = self.directory / "ackproof"
        binary.write_text(
            f"#!/bin/sh\nmkdir -p try/out\necho '{report}' >try/out/report.json\nexit {exit_code}"
        )
        binary.chmod(0o755)
        command = [sys.executable, "-B", HERE / "benchmark.py", binary, "--dir", self.directory]
        result = subprocess.run([*command, *arguments], stdout=subprocess.PIPE, text=True)
        return f"{result.stdout}exit {result.returncode}"

    def test_only_exit_code_1_is_a_catch(self) -> None:
        output = self.directory / HARMFUL.replace("/", ".") / "try"
        for exit_code in (0, 3):
            self.assertIn(" 0.0%\nexit 1", self.benchmark(exit_code, HARMFUL, "--retry"))
            self.assertTrue(output.exists())
        self.assertIn("100.0%\nexit 0", self.benchmark(1, HARMFUL, "--retry"))
        self.assertFalse(output.exists())

    def test_a_second_run_keeps_earlier_results(self) -> None:
        self.benchmark(0, HARMFUL)
        self.assertIn("caught 3 of 4", self.benchmark(1, "^http", "--harmful-only", "--jobs=2"))

    def test_a_failure_without_faults_is_counted_separately(self) -> None:
        self.assertIn("not counted: 1", self.benchmark(1, HARMFUL, scenario="fault-free"))

    def test_a_failing_original_voids_the_catches_of_its_mutants(self) -> None:
        self.assertIn("caught 0 of 1", self.benchmark(1, f"http/original|{HARMFUL}"))

    def test_a_harmless_mutant_must_not_fail(self) -> None:
        self.assertRegex(self.benchmark(1, HARMLESS), "(?s)possible false failure.*exit 1")
