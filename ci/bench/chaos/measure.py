"""Arguments, process measurements and limits shared by the chaos benchmarks."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent


@dataclass
class Cost:
    code: int
    wall_s: float
    # These two include child processes (the workers), but not the servers.
    cpu_s: float
    peak_mb: float
    own_cpu_s: float


class Bench:
    def __init__(self, description: str | None, **defaults: int | str) -> None:
        parser = argparse.ArgumentParser(description=description)
        parser.add_argument("binary", type=Path, help="a release build, next to ackproof-worker")
        parser.add_argument("broker", choices=["kafka", "pulsar"])
        parser.add_argument("--keep", action="store_true", help="keep the output on success too")
        for name, value in defaults.items():
            parser.add_argument(f"--{name}", type=type(value), default=value,
                                help="default: %(default)s")
        self.args = parser.parse_args()
        self.binary: Path = self.args.binary.absolute()
        self.broker: str = self.args.broker
        if not self.binary.is_file():
            parser.error(f"{self.binary} does not exist; run `cargo build --release`")
        self.dir = Path(tempfile.mkdtemp(prefix="ackproof-bench-"))
        self.missed = False
        print(f"{self.broker}, {len(os.sched_getaffinity(0))} cores, output in {self.dir}",
              flush=True)

    def measure(self, *command: object, codes: tuple[int, ...] = (0,)) -> Cost:
        """Runs a command, and ends the benchmark if its exit code is unexpected."""
        began = time.monotonic()
        with open(self.dir / "log", "a") as log:
            child = subprocess.Popen([str(word) for word in command], stdout=log, stderr=log)
        # Only an unreaped process shows its own CPU time.
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        wall = time.monotonic() - began
        stat = Path(f"/proc/{child.pid}/stat").read_text().rpartition(") ")[2].split()
        _, status, usage = os.wait4(child.pid, 0)
        code = child.returncode = os.waitstatus_to_exitcode(status)
        if code not in codes:
            sys.exit(f"{command[0]} {command[1]} exited with code {code}; see {self.dir}/log")
        return Cost(code, wall, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e6,
                    (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK"))

    def run(self, events: int, out: Path) -> Cost:
        """Runs the fault-free scenario."""
        suite = self.dir / "steady.yaml"
        text = (HERE / "steady.yaml").read_text().replace("EVENTS", str(events))
        suite.write_text(text.replace("DELIVERIES", str(2 * events)))
        return self.measure(self.binary, "run", suite, HERE.parents[2] / "suites/pins.yaml",
                            "--workers", "rust", "--filter", f"broker({self.broker})",
                            "--jobs", 1, "--out", out)

    def chaos(self, directory: Path, *options: object) -> Cost:
        return self.measure(self.binary, "chaos", "--broker", self.broker, "--workers", "rust",
                            "--dir", directory, *options, codes=(0, 1, 3))

    def check(self, is_met: bool, figure: str) -> None:
        self.missed |= not is_met
        print(f"{'ok' if is_met else 'MISSED':7}{figure}", flush=True)

    def finish(self) -> None:
        if not self.missed and not self.args.keep:
            shutil.rmtree(self.dir)
        sys.exit(int(self.missed))


def read_json(path: Path) -> Any:
    return json.loads(path.read_text())


def subject(plan: Any) -> Any:
    """The unit that the plan's only cell tests."""
    (cell,) = plan["cells"]
    return next(unit for unit in plan["units"] if unit["id"] == cell["subject"])


def confirmed(cell: Any) -> int:
    return sum(1 for fault in cell["faults"] if fault["landed"])
