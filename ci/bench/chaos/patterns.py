#!/usr/bin/env -S python3 -B
"""Check that the default chaos run finds each faulty pattern within 2 minutes, including server
start-up, and shrinks it to at most 2 faults and 20 events."""

import json
import subprocess
import time

from measure import Bench, read_json, subject

# Consumer patterns that lose or duplicate effects, and the options that some of them require.
PATTERNS = ("no-inbox,unguarded,ack-then-effect,inbox-before,inbox-after,find-then-insert,"
            "announce-without-effect,lease-without-generation,processing-is-done,"
            "batch-ack-first,issue-without-inbox,last-arrival,charge-without-key")
OPTIONS = {
    "lease-without-generation": "lease_ms=1000",
    "processing-is-done": "lease_ms=30000",
    "batch-ack-first": "batch_events=5",
    "issue-without-inbox": "stock=3",
}

bench = Bench(__doc__, patterns=PATTERNS, seed=1, replays=5)
for pattern in bench.args.patterns.split(","):
    directory, began = bench.dir / pattern, time.time()
    option = ["--option", OPTIONS[pattern]] if pattern in OPTIONS else []
    run = bench.chaos(directory, "--pattern", pattern, *option, "--seed", bench.args.seed,
                      "--replays", bench.args.replays)
    report = directory / "out/report.json"
    (cell,) = read_json(report)["cells"]
    found = report.stat().st_mtime - began
    is_found = cell["outcome"] == "fail" and any(
        finding["check"] in ("effects", "charges") and finding["outcome"] == "violated"
        for finding in cell["findings"])
    bench.check(is_found and found <= 120,
                f"{pattern}: {cell['outcome']} after {found:.0f} s: {cell['reason'][:100]}")
    shrunk = next(directory.glob("shrunk-*.yaml"), None)
    if shrunk is None:
        bench.check(False, f"{pattern}: no shrunk suite")
        continue
    unit = subject(json.loads(subprocess.check_output(
        [bench.binary, "plan", shrunk, directory / "pins.yaml", "--workers", "rust", "--json"])))
    faults = sum(len(fault["chaos"]["steps"]) for fault in unit["faults"])
    events = unit["workload"]["events"]
    bench.check(faults <= 2 and events <= 20, f"{pattern}: shrunk to {faults} fault(s) and "
                f"{events} events in {run.wall_s - found:.0f} s")
    # The comments give the reproduction rate.
    print(*(line for line in shrunk.read_text().splitlines() if line.startswith("#")), sep="\n")
bench.finish()
