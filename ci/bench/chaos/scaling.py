#!/usr/bin/env -S python3 -B
"""Check that ten times the events cost `run` and `judge` at most 12 times the CPU."""

from measure import Bench

bench = Bench(__doc__)
previous: dict[str, float] = {}
for events in (1000, 10_000, 100_000):
    out = bench.dir / str(events)
    run = bench.run(events, out)
    judge = min(bench.measure(bench.binary, "judge", out).cpu_s for _ in range(3))
    costs = {"run": run.own_cpu_s, "run with workers": run.cpu_s, "judge": judge}
    shown = ", ".join(f"{name} {seconds:.3f}" for name, seconds in costs.items())
    print(f"{events:,} events in {run.wall_s:.0f} s; CPU seconds: {shown}", flush=True)
    for name, before in previous.items():
        ratio = costs[name] / before
        bench.check(ratio <= 12, f"{name}: {ratio:.1f} times the CPU (at most 12)")
    previous = costs
bench.finish()
