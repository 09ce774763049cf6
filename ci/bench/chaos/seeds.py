#!/usr/bin/env -S python3 -B
"""Check that the correct consumer passes every seed of the default chaos run."""

from measure import Bench, confirmed, read_json

bench = Bench(__doc__, seeds="1..10")
run = bench.chaos(bench.dir / "chaos", "--seed", bench.args.seeds, "--no-shrink")
cells = read_json(bench.dir / "chaos/out/report.json")["cells"]
for cell in cells:
    bench.check(cell["outcome"] == "pass",
                f"{cell['scenario']}: {cell['outcome']}: {cell['reason']}")
faults = sum(map(confirmed, cells))
bench.check(run.code == 0, f"{len(cells)} seeds, {faults} confirmed faults, {run.wall_s:.0f} s")
bench.finish()
