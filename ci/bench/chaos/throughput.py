#!/usr/bin/env -S python3 -B
"""Compare fault-free throughput under ackproof with the same workers connected directly to new,
identically configured servers: no proxy, history or audit trigger. Needs docker, psql, zstd.
The two alternate, because the speed of a shared machine drifts."""

import json
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any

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


def observed(out: Path) -> tuple[float, Any, list[Any]]:
    """Events per second under ackproof, the unit, and the configuration of its servers."""
    with ThreadPoolExecutor() as pool:
        run = pool.submit(bench.run, events, out)
        configs = when_ready(lambda: [] if run.done() else
                             [configuration(out, server) for server in ("postgres", bench.broker)])
        run.result()
    unit = subject(read_json(out / "plan.json"))
    (history,) = (out / "histories").glob(f"{unit['id']}.ndjson*")
    return events / recorded_seconds(history), unit, configs


def alone(unit: Any, configs: list[Any], is_last: bool) -> float:
    """Events per second on a direct connection."""
    with ExitStack() as stack:
        database = Postgres(stack, configs[0])
        layout = stack, configs[1], unit["topology"]["partitions"]
        broker: Kafka | Pulsar = Kafka(*layout) if bench.broker == "kafka" else Pulsar(*layout)
        worker = bench.binary.with_name("ackproof-worker")
        rate = events / direct.seconds(worker, unit, broker.url, broker.topic, database.url)
        effects = int(database.sql("SELECT count(*) FROM effects"))
        if effects != events:
            bench.check(False, f"{effects:,} effects on a direct connection")
        if is_last and isinstance(broker, Kafka):
            verifiable(broker, events)
        return rate


bench = Bench(__doc__, events=200_000, rounds=3)
events: int = bench.args.events
ratios = []
for number in range(1, bench.args.rounds + 1):
    shutil.rmtree(bench.dir / "out", ignore_errors=True)
    rate, unit, configs = observed(bench.dir / "out")
    direct_rate = alone(unit, configs, number == bench.args.rounds)
    ratios.append(rate / direct_rate)
    print(f"round {number}: {rate:,.0f} events/s under ackproof, {direct_rate:,.0f} directly, "
          f"ratio {ratios[-1]:.2f}", flush=True)
bench.check(median(ratios) >= 0.7, f"median ratio {median(ratios):.2f} (at least 0.7)")
bench.finish()
