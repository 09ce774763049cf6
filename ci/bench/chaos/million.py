#!/usr/bin/env -S python3 -B
"""Measure time, memory, evidence size and judging for a million events under faults.
--parser is relative to the binary's directory: `cargo build --release --example bench-parse`."""

import sys
from statistics import median

from measure import Bench, confirmed, read_json

bench = Bench(__doc__, events=1_000_000, faults=60, seed=1, rounds=3,
              parser="examples/bench-parse")
args, out = bench.args, bench.dir / "chaos/out"
parser = bench.binary.parent / args.parser
if not parser.is_file():
    sys.exit(f"{parser} does not exist; see --help")

run = bench.chaos(out.parent, "--events", args.events, "--fault-count", args.faults,
                  "--seed", args.seed, "--batch", 500, "--no-shrink")
(cell,) = read_json(out / "report.json")["cells"]
size = sum(file.stat().st_size for file in out.rglob("*") if file.is_file()) / args.events
html = (out / "index.html").stat().st_size / 1e6
bench.check(cell["outcome"] == "pass", f"{cell['outcome']}: {cell['reason']}")
bench.check(confirmed(cell) >= 50, f"{confirmed(cell)} confirmed faults (at least 50)")
bench.check(run.wall_s < 900, f"{args.events:,} events in {run.wall_s:.0f} s (under 900)")
bench.check(run.peak_mb < 1000, f"{run.peak_mb:.0f} MB peak resident memory (under 1,000)")
bench.check(size < 300, f"{size:.0f} bytes of output per event (under 300)")
bench.check(html < 5, f"{html:.2f} MB HTML report (under 5)")

ratios = []
for _ in range(args.rounds):
    parse = bench.measure(parser, *sorted(out.glob("histories/*.ndjson*")))
    judge = bench.measure(bench.binary, "judge", out, codes=(run.code,))
    for name, cost in (("parse", parse), ("judge", judge)):
        print(f"{name}: {cost.wall_s:.1f} s, {cost.cpu_s:.1f} CPU seconds, {cost.peak_mb:.0f} MB")
    ratios.append(judge.wall_s / parse.wall_s)
ratio = median(ratios)
bench.check(ratio <= 3, f"judging takes {ratio:.2f} times as long as parsing (at most 3)")
bench.finish()
