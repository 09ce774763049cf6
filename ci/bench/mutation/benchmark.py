"""Runs `ackproof try` on correct services and their mutants, and prints the share that it catches.

Skips the names that DIR/results.tsv already has. Exits with 1 if under 95% of the harmful mutants
are caught, if an original does not pass, or if a harmless mutant fails.
"""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from subjects import HERE, SERVICES, Kind, Subject, all_subjects

TARGET_RATE = 0.95
NO_SCENARIO = "-"


class Outcome(Enum):
    PASS = "pass"
    FAIL = "fail"
    # It fails without any fault.
    BROKEN = "broken"
    INCONCLUSIVE = "inconclusive"
    # ackproof wrote no report.
    ERROR = "error"


@dataclass
class Run:
    subject: Subject
    folder: Path
    process: subprocess.Popen[bytes]
    began: float


def expected_outcome(subject: Subject) -> Outcome:
    return Outcome.FAIL if subject.kind is Kind.HARMFUL else Outcome.PASS


def classify(exit_code: int, report_file: Path) -> tuple[Outcome, str]:
    """Returns the outcome, and the report's first failing scenario."""
    if not report_file.exists():
        return Outcome.ERROR, NO_SCENARIO
    if exit_code != 1:
        return Outcome.PASS if exit_code == 0 else Outcome.INCONCLUSIVE, NO_SCENARIO
    cells = json.loads(report_file.read_bytes())["cells"]
    failing_cells = [cell for cell in cells if cell["outcome"] == "fail"]
    scenarios = [cell["scenario"].removeprefix("try/") for cell in failing_cells]
    if "fault-free" in scenarios:
        return Outcome.BROKEN, "fault-free"
    return Outcome.FAIL, next(iter(scenarios), NO_SCENARIO)


def read_results(directory: Path) -> dict[str, Outcome]:
    """The last line of a name counts."""
    file = directory / "results.tsv"
    lines = file.read_text().splitlines() if file.exists() else []
    rows = [line.split("\t") for line in lines]
    return {name: Outcome(outcome) for name, outcome, _scenario, _seconds in rows}


def start(subject: Subject, binary: Path, directory: Path) -> Run:
    folder = directory / subject.name.replace("/", ".")
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(SERVICES, folder)
    for file, source in subject.changed_files.items():
        (folder / file).write_text(source)
    command = [str(binary), "try", "--fail-fast", "--dir", "try", *subject.design.arguments()]
    with (folder / "log").open("w") as log:
        # With its own session, ackproof gets only one signal after Ctrl-C, and can clean up.
        process = subprocess.Popen(
            command,
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    return Run(subject, folder, process, time.monotonic())


def record(run: Run, directory: Path) -> None:
    outcome, scenario = classify(run.process.wait(), run.folder / "try/out/report.json")
    seconds = time.monotonic() - run.began
    line = f"{run.subject.name}\t{outcome.value}\t{scenario}\t{seconds:.0f}"
    with (directory / "results.tsv").open("a") as results:
        print(line, file=results)
    print(line, flush=True)
    if outcome is expected_outcome(run.subject) and run.subject.kind is not Kind.HARMLESS:
        # The log stays, because it shows why a mutant failed.
        shutil.rmtree(run.folder / "try")


def run_all(subjects: list[Subject], binary: Path, directory: Path, jobs: int) -> None:
    waiting = list(subjects)
    running: dict[int, Run] = {}
    try:
        while waiting or running:
            if waiting and len(running) < jobs:
                run = start(waiting.pop(0), binary, directory)
                running[run.process.pid] = run
            elif exited := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT):
                record(running.pop(exited.si_pid), directory)
    finally:
        for run in running.values():
            run.process.terminate()
        for run in running.values():
            run.process.wait()


def summarize(subjects: list[Subject], results: dict[str, Outcome]) -> bool:
    """Prints the unexpected results and the rate. Returns whether all targets are met."""
    is_met = True
    failing_designs = set()
    for design in sorted({subject.design.name for subject in subjects}):
        original = results.get(f"{design}/original")
        if original is None:
            print(f"unchecked: {design}/original has not run")
        elif original is not Outcome.PASS:
            print(f"original does not pass: {design} ({original.value})")
            is_met = False
            if original in (Outcome.FAIL, Outcome.BROKEN):
                failing_designs.add(design)

    counts: Counter[Outcome] = Counter()
    for subject in subjects:
        outcome = results[subject.name]
        if subject.kind is Kind.HARMFUL:
            if outcome is Outcome.FAIL and subject.design.name in failing_designs:
                outcome = Outcome.INCONCLUSIVE
            counts[outcome] += 1
            if outcome is not Outcome.FAIL:
                print(f"not caught: {subject.name} ({outcome.value})")
        elif subject.kind is Kind.HARMLESS and outcome in (Outcome.FAIL, Outcome.BROKEN):
            print(f"possible false failure: {subject.name}")
            is_met = False
        elif subject.kind is Kind.HARMLESS and outcome is not Outcome.PASS:
            print(f"no verdict: {subject.name} ({outcome.value})")

    print(f"broken without faults, and not counted: {counts.pop(Outcome.BROKEN, 0)}")
    if not counts:
        return is_met
    rate = counts[Outcome.FAIL] / counts.total()
    print(f"caught {counts[Outcome.FAIL]} of {counts.total()} harmful mutants: {rate:.1%}")
    return is_met and rate >= TARGET_RATE


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="ci/bench/mutation/run", description=__doc__)
    add = parser.add_argument
    add("binary", metavar="BINARY", nargs="?", type=Path, help="not needed with --list")
    add("pattern", metavar="PATTERN", nargs="?", default="", help="a regular expression for names")
    add("--list", action="store_true", help="print the names, and run nothing")
    add("--jobs", type=int, default=1, help="parallel runs, each with its own servers (default: 1)")
    add("--harmful-only", action="store_true", help="skip the originals and harmless mutants")
    add("--retry", action="store_true", help="also run the names whose result was unexpected")
    default_directory = HERE.parents[2] / "target/mutation"
    add("--dir", type=Path, default=default_directory, help="default: target/mutation")
    return parser


def main() -> int:
    parser = make_parser()
    options = parser.parse_intermixed_args()
    try:
        pattern = re.compile(options.pattern)
    except re.error as error:
        parser.error(f"invalid pattern `{options.pattern}`: {error}")
    subjects = [subject for subject in all_subjects() if pattern.search(subject.name)]
    if options.harmful_only:
        subjects = [subject for subject in subjects if subject.kind is Kind.HARMFUL]
    if not subjects:
        parser.error(f"no name matches `{options.pattern}`: --list prints the names")
    if options.list:
        for subject in subjects:
            print(subject.name, subject.design.broker, subject.kind.value, sep="\t")
        return 0
    if options.binary is None or not shutil.which(options.binary.resolve()):
        parser.error(f"invalid BINARY `{options.binary or ''}`: expected an ackproof executable")
    if options.jobs < 1:
        parser.error(f"invalid --jobs {options.jobs}: expected at least 1")

    results = read_results(options.dir)

    def is_pending(subject: Subject) -> bool:
        outcome = results.get(subject.name, Outcome.ERROR)
        if options.retry:
            return outcome is not expected_outcome(subject)
        return outcome is Outcome.ERROR

    pending = [subject for subject in subjects if is_pending(subject)]
    run_all(pending, options.binary.resolve(), options.dir, options.jobs)
    print(f"the results and the kept output are in {options.dir}")
    return 0 if summarize(subjects, read_results(options.dir)) else 1


if __name__ == "__main__":
    for stop_signal in (signal.SIGINT, signal.SIGTERM):
        signal.signal(stop_signal, lambda number, _: sys.exit(128 + number))
    sys.exit(main())
