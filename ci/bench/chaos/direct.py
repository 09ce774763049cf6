"""Runs a unit's producer and consumer with a driver that only counts their lines."""

import base64
import json
import os
import select
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

CHUNK = 1000
# Twice the producer's window, so that it never waits for the driver.
AHEAD = 10_000


class Worker:
    def __init__(self, stack: ExitStack, binary: Path, start: dict[str, Any]) -> None:
        self.process = stack.enter_context(
            subprocess.Popen([binary], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.partial = b""
        self.send(json.dumps({"worker": start["role"], "incarnation": 1, **start}).encode())

    def send(self, line: bytes) -> None:
        assert self.process.stdin
        self.process.stdin.write(line + b"\n")
        self.process.stdin.flush()

    def fileno(self) -> int:
        assert self.process.stdout
        return self.process.stdout.fileno()

    def count(self, text: bytes) -> int:
        """Reads once, and counts the complete lines that contain `text`."""
        data = os.read(self.fileno(), 1 << 16)
        if not data:
            raise EOFError(f"a worker exited early with code {self.process.wait()}")
        lines, _, self.partial = (self.partial + data).rpartition(b"\n")
        return lines.count(text)


def item(workload: Any, ordinal: int) -> dict[str, Any]:
    """Has the fields and sizes of the runner's events."""
    event, key = f"e-{ordinal:04}", f"k-{(ordinal - 1) % workload['keys'] + 1}"
    head = f'{{"event_id":"{event}","entity":"{key}","amount":{ordinal % 100 + 1},"pad":"'
    payload = head.ljust(workload["payload_bytes"] - 2, "x") + '"}'
    properties = {"ce_type": "order.placed", "ce_dataschema": "order/1",
                  "trace": f"{0:016x}-{ordinal}", "ce_sequence": str(ordinal)}
    return {"event": event, "key": key, "properties": properties,
            "payload": base64.b64encode(payload.encode()).decode()}


def chunks(workload: Any) -> list[bytes]:
    end = workload["events"] + 1
    parts = (range(first, min(first + CHUNK, end)) for first in range(1, end, CHUNK))
    return [json.dumps({"type": "work", "items": [item(workload, n) for n in part],
                        "last": part.stop == end}).encode() for part in parts]


def seconds(binary: Path, unit: Any, url: str, topic: str, database: str) -> float:
    """The time from the first delivery to the last."""
    kind, events, work = unit["broker"], unit["workload"]["events"], chunks(unit["workload"])
    common = {role: {"role": role, "broker": {"kind": kind, "url": url},
                     "pattern": spec["pattern"], "options": spec["options"][kind]}
              for role, spec in unit["workers"].items()}
    source = {"topic": topic, "subscription": "work", "destination": "work",
              "subscription_type": "failover" if kind == "pulsar" else None}
    with ExitStack() as stack:
        consumer = Worker(stack, binary, {"type": "start", **common["consumer"], "source": source,
                                          "database": {"url": database, "schema": "public"}})
        # The producer must not get a head start before the clock runs.
        while not consumer.count(b'"assigned"' if kind == "kafka" else b'"ready"'):
            pass
        producer = Worker(stack, binary, {"type": "start_streamed", **common["producer"],
                                          "target": {"topic": topic}})
        sent = published = received = 0
        first = time.monotonic()
        while received < events:
            while sent < len(work) and sent * CHUNK - published < AHEAD:
                producer.send(work[sent])
                sent += 1
            active = [consumer, producer] if published < events else [consumer]
            readable = select.select(active, [], [], 60)[0]
            if not readable:
                raise TimeoutError(f"stalled at {published} published and {received} received")
            if producer in readable:
                published += producer.count(b'"outcome":"ok"')
            if consumer in readable:
                first = first if received else time.monotonic()
                received += consumer.count(b'"point":"received"')
        took = time.monotonic() - first
        consumer.process.terminate()
        while not consumer.count(b'"bye"'):
            pass
        return took
