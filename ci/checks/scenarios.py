#!/usr/bin/env python3
"""Runs a group of the shipped scenarios, each on all of its brokers with one suitable worker."""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any

SELECTION = ["--profile", "all", "--workers", "all", "suites"]
ACCEPT_DEVIATIONS = Path(__file__).with_name("accept-deviations")
# The cheapest worker comes first, and the one with the most features second.
WORKERS = ["rust", "java", "python", "go", "node"]
# These need clock skew, which is not implemented.
NOT_RUNNABLE = {"reports/b28-clock-ahead", "reports/b28-clock-behind"}


def choose_cells(cells: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Exits if a scenario would never run."""
    by_scenario = defaultdict(list)
    for cell in cells:
        by_scenario[cell["scenario"], cell["broker"]].append(cell)
    chosen: list[dict[str, Any]] = []
    for (scenario, broker), candidates in by_scenario.items():
        supported = [cell for cell in candidates if not cell.get("unsupported")]
        workers = [name for name in WORKERS if any(cell["worker"] == name for cell in supported)]
        if workers:
            # An upgrade scenario has one cell for each upgrade path.
            chosen.extend(cell for cell in supported if cell["worker"] == workers[0])
        elif scenario not in NOT_RUNNABLE:
            sys.exit(f"no worker can run {scenario} on {broker}")
    return chosen


def group_of(cell: dict[str, Any], unit: dict[str, Any]) -> str:
    """A Pulsar cluster fills two cores, so its cells would delay the timers of others."""
    if cell["broker"] != "pulsar" or unit["topology"].get("nodes", 1) == 1:
        return "ordinary"
    return "cluster-upgrades" if cell["property"] == "upgrade" else "clusters"


def parse_shard(text: str) -> tuple[int, int]:
    match = re.fullmatch("([0-9]+)/([0-9]+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError(f"invalid shard '{text}': expected I/N, with I from 1 to N")
    return int(match[1]), int(match[2])


def run(binary: str, options: list[str], only_plan: bool) -> int:
    """Keeps the output only after a failure."""
    if only_plan:
        return subprocess.call([binary, "plan", *SELECTION, *options])
    out = tempfile.mkdtemp(prefix="ackproof-scenarios.")
    plan = subprocess.check_output([binary, "plan", *SELECTION, *options, "--json"])
    with tempfile.NamedTemporaryFile(suffix=".yaml") as accepted:
        subprocess.run([ACCEPT_DEVIATIONS], input=plan, stdout=accepted, check=True)
        command = [binary, "run", *SELECTION, accepted.name, *options, "--out", out]
        exit_code = subprocess.call(command)
    if exit_code == 0:
        shutil.rmtree(out)
    return exit_code


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the ackproof executable")
    parser.add_argument(
        "--group",
        choices=["ordinary", "clusters", "cluster-upgrades"],
        default="ordinary",
        help="the cells without a Pulsar cluster (the default), those on one, or its upgrades",
    )
    parser.add_argument(
        "--shard", type=parse_shard, default="1/1", metavar="I/N", help="run one of N parts"
    )
    parser.add_argument("--plan", action="store_true", help="print the plan and run nothing")
    arguments = parser.parse_args()
    index, count = arguments.shard

    plan = json.loads(subprocess.check_output([arguments.binary, "plan", *SELECTION, "--json"]))
    units = {unit["id"]: unit for unit in plan["units"]}
    filters = [
        f"--filter=id({cell['id']})"
        for cell in choose_cells(plan["cells"])
        if group_of(cell, units[cell["subject"]]) == arguments.group
    ]
    if len(filters) < index:
        sys.exit(f"shard {index}/{count} is empty: {arguments.group} has {len(filters)} cells")
    if arguments.group == "cluster-upgrades":
        # A single run would start a cluster for every unit at once, whatever its `--jobs`.
        runs = [[cell_filter] for cell_filter in filters[index - 1 :: count]]
    else:
        runs = [[*filters, "--shard", f"{index}/{count}"]]
    exit_codes = [run(arguments.binary, options, arguments.plan) for options in runs]
    return next((code for code in exit_codes if code != 0), 0)


if __name__ == "__main__":
    sys.exit(main())
