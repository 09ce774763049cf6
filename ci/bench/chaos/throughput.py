#!/usr/bin/env -S python3 -B
"""Compare fault-free throughput under ackproof with the same workers connected directly to new,
identically configured servers: no proxy, history or audit trigger. Needs docker, psql, zstd."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import direct
from measure import Bench, read_json, subject
from servers import Kafka, Postgres, Pulsar, configuration, when_ready


def recorded_seconds(history: Path) -> float:
    """The time from the first delivery to the last."""
    with subprocess.Popen(["zstd", "-dcf", history], stdout=subprocess.PIPE) as zstd:
        times = [int(json.loads(line)["at_us"]) for line in zstd.stdout or ()
                 if b'"point":"received"' in line]
    return (times[-1] - times[0]) / 1e6


def verifiable(kafka: Kafka, events: int) -> None:
    for tool, options, name in (
        ("VerifiableProducer", "--acks -1", "producer_send_success"),
        ("VerifiableConsumer", "--group-id verifiable", "records_consumed"),
    ):
        output = kafka.tool(f"{tool} --topic verifiable --max-messages {events} {options}")
        lines = [json.loads(line) for line in output.splitlines() if f'"{name}"' in line]
        count = sum(line.get("count", 1) for line in lines)
        rate = count * 1000 / (lines[-1]["timestamp"] - lines[0]["timestamp"])
        print(f"{tool}: {rate:,.0f} events/s (by itself, integer payloads, no database)")


bench = Bench(__doc__, events=200_000)
events, out = bench.args.events, bench.dir / "out"
with ThreadPoolExecutor() as pool:
    run = pool.submit(bench.run, events, out)
    configs = when_ready(lambda: [] if run.done() else
                         [configuration(out, server) for server in ("postgres", bench.broker)])
    run.result()
unit = subject(read_json(out / "plan.json"))
(history,) = (out / "histories").glob(f"{unit['id']}.ndjson*")
observed = events / recorded_seconds(history)
print(f"under ackproof: {observed:,.0f} events/s", flush=True)

with ExitStack() as stack:
    database = Postgres(stack, configs[0])
    layout = stack, configs[1], unit["topology"]["partitions"]
    broker: Kafka | Pulsar = Kafka(*layout) if bench.broker == "kafka" else Pulsar(*layout)
    worker = bench.binary.with_name("ackproof-worker")
    alone = events / direct.seconds(worker, unit, broker.url, broker.topic, database.url)
    effects = int(database.sql("SELECT count(*) FROM effects"))
    bench.check(effects == events, f"connected directly: {alone:,.0f} events/s, {effects:,} effects")
    bench.check(observed / alone >= 0.7, f"ratio {observed / alone:.2f} (at least 0.7)")
    if isinstance(broker, Kafka):
        verifiable(broker, events)
bench.finish()
