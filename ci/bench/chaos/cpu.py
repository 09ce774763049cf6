#!/usr/bin/env -S python3 -B
"""Print the median CPU seconds of a chaos run, with its workers, and of judging it.
With --baseline, that binary takes turns with the first. ci/bench/build compares the figures."""

import sys
from pathlib import Path
from statistics import median

from measure import Bench, read_json

bench = Bench(__doc__, events=100_000, faults=6, rounds=3, baseline="")
args = bench.args
binaries = {"binary": bench.binary}
if args.baseline:
    binaries["baseline"] = Path(args.baseline).absolute()

run_seconds: dict[str, list[float]] = {name: [] for name in binaries}
judge_seconds: dict[str, list[float]] = {name: [] for name in binaries}
for number in range(args.rounds):
    for name, binary in binaries.items():
        out = bench.dir / f"{name}-{number}/out"
        bench.binary = binary
        run = bench.chaos(out.parent, "--events", args.events, "--fault-count", args.faults,
                          "--seed", 1, "--batch", 500, "--no-shrink")
        (cell,) = read_json(out / "report.json")["cells"]
        if cell["outcome"] != "pass":
            sys.exit(f"{binary}: {cell['outcome']}: {cell['reason']}; see {out}")
        judged = [bench.measure(binary, "judge", out).cpu_s for _ in range(3)]
        print(f"round {number + 1}, {name}: run {run.cpu_s:.1f} (runner {run.own_cpu_s:.1f}), "
              f"judge {median(judged):.2f}", flush=True)
        run_seconds[name].append(run.cpu_s)
        judge_seconds[name] += judged

for name in binaries:
    print(f"{name} {median(run_seconds[name]):.2f} {median(judge_seconds[name]):.2f}")
bench.finish()
