#!/usr/bin/env python3
"""Runs every shipped scenario once on each of its brokers, with one worker that supports it."""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from typing import Any

SELECTION = ["suites", "--profile", "all", "--workers", "all"]
# The cheapest worker comes first, and the one with the most features second.
WORKERS = ["rust", "java", "python", "go", "node"]
# These need clock skew, which is not implemented.
NOT_RUNNABLE = {"reports/b28-clock-ahead", "reports/b28-clock-behind"}


def choose_cells(cells: list[dict[str, Any]]) -> list[str]:
    """Returns cell ids. Exits if a scenario would never run."""
    by_scenario = defaultdict(list)
    for cell in cells:
        by_scenario[cell["scenario"], cell["broker"]].append(cell)
    chosen: list[str] = []
    for (scenario, broker), candidates in by_scenario.items():
        supported = [cell for cell in candidates if not cell.get("unsupported")]
        workers = [name for name in WORKERS if any(cell["worker"] == name for cell in supported)]
        if workers:
            # An upgrade scenario has one cell for each upgrade path.
            chosen.extend(cell["id"] for cell in supported if cell["worker"] == workers[0])
        elif scenario not in NOT_RUNNABLE:
            sys.exit(f"no worker can run {scenario} on {broker}")
    return chosen


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the ackproof executable")
    parser.add_argument("--shard", default="1/1", metavar="I/N", help="run one of N parts")
    parser.add_argument("--plan", action="store_true", help="print the plan and run nothing")
    arguments = parser.parse_args()

    plan = json.loads(subprocess.check_output([arguments.binary, "plan", *SELECTION, "--json"]))
    filters = [f"--filter=id({cell_id})" for cell_id in choose_cells(plan["cells"])]
    options = [*SELECTION, *filters, "--shard", arguments.shard]
    if arguments.plan:
        return subprocess.call([arguments.binary, "plan", *options])
    out = tempfile.mkdtemp(prefix="ackproof-scenarios.")
    exit_code = subprocess.call([arguments.binary, "run", *options, "--out", out])
    if exit_code == 0:
        shutil.rmtree(out)
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
