"""Checks the labels of the race mutants on the database of $DATABASE_URL. `check-races` runs it.

With one instance, each program must end like its original, even with a crash at any request and a
redelivery. With two, exactly the harmful mutants must reach a state that neither order gives.
"""

import contextlib
import importlib
import itertools
import json
import os
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock, patch

import psycopg
from operators import Group
from subjects import Design, Kind, Subject, all_subjects

Sample = dict[str, Any]
Handler = Callable[[bytes], None]
State = dict[str, list[str]]

# The size of the workload that `try` builds from a template.
EVENTS = 10
KEYS = 5
POLL_SECONDS = 0.005

admin = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
# Has the `before_request` function of each thread.
current = threading.local()


class Killed(BaseException):
    pass


class Connection(psycopg.Connection[Any]):
    def execute(self, *arguments: Any, **options: Any) -> Any:
        current.before_request(self)
        return super().execute(*arguments, **options)

    def commit(self) -> None:
        current.before_request(self)
        super().commit()


def load(subject: Subject) -> Handler:
    """Returns the handler of a new instance, which has its own modules and connections."""
    design = subject.design
    file = design.programs["consumer"]
    source = subject.changed_files.get(file) or (design.folder / file).read_text()
    # One message is enough to record the arguments of `dispatch`.
    consumer = Mock(batches=lambda _: [[None]], messages=lambda: [None])
    broker = Mock(Consumer=lambda *_: consumer)
    module_name, entry_point = ("clients", "consume") if design.case else ("commands", "dispatch")
    with (
        patch.dict(sys.modules, kafka_clients=broker, pulsar_clients=broker),
        patch.dict(os.environ, BROKER="", TOPIC="", GROUP=""),
        patch.object(sys, "path", [str(design.folder), *sys.path]),
        patch.object(sys, "argv", design.command()),
    ):
        module = importlib.import_module(module_name)
        with patch.object(module, entry_point) as recorder:
            exec(source, {"__name__": "__main__"})
    if design.case:
        handle, parse = recorder.call_args.args
        return lambda value: module.retry_for_ever(handle, parse(value))
    _message, *handlers = recorder.call_args.args
    return lambda value: module.dispatch(SimpleNamespace(value=value), *handlers)


def workload(design: Design) -> list[Sample]:
    if design.samples:
        lines = (design.folder / design.samples).read_text().splitlines()
    else:
        lines = [json.dumps({"key": "{key}", "value": json.loads(design.message)})] * EVENTS
    return [
        json.loads(line.replace("{event}", f"e-{number}").replace("{key}", f"k-{number % KEYS}"))
        for number, line in enumerate(lines)
    ]


def deliver(
    handle: Handler,
    sample: Sample,
    request: int = 0,
    interrupt: Callable[[Connection], None] = lambda _: None,
) -> int:
    """Calls `interrupt` before the request with this number. Returns the number of requests."""
    requests = 0

    def before_request(connection: Connection) -> None:
        nonlocal requests
        requests += 1
        if requests == request:
            interrupt(connection)

    current.before_request = before_request
    with contextlib.suppress(Killed):
        handle(json.dumps(sample["value"]).encode())
    return requests


def crash(connection: Connection) -> None:
    connection.rollback()
    raise Killed


def read_state() -> State:
    tables = admin.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'service'")
    return {
        table: sorted(row for (row,) in admin.execute(f"SELECT r::text FROM {table} r"))
        for (table,) in tables
    }


def restore(state: State) -> None:
    for table, rows in state.items():
        admin.execute(f"DELETE FROM {table}")
        admin.execute(f"INSERT INTO {table} SELECT * FROM unnest(%s::{table}[])", [rows])


def run_serially(handle: Handler, start: State, *samples: Sample) -> State:
    restore(start)
    for sample in samples:
        deliver(handle, sample)
    return read_state()


def requests_from(start: State, handle: Handler, sample: Sample) -> Iterator[int]:
    """Yields the number of each request of the event, with the database in the start state."""
    restore(start)
    for request in range(1, deliver(handle, sample) + 1):
        restore(start)
        yield request


def redelivered_states(handle: Handler, start: State, sample: Sample) -> Iterator[State]:
    yield run_serially(handle, start, sample, sample)
    for request in requests_from(start, handle, sample):
        deliver(handle, sample, request, crash)
        deliver(handle, sample)
        yield read_state()


def overlap(instances: list[Handler], held: Sample, other: Sample, request: int) -> State:
    """Holds one event before a request, until the other has ended or waits for a lock."""
    deliveries = []

    def run_other(_connection: Connection) -> None:
        deliveries.append(executor.submit(deliver, instances[1], other))
        while wait(deliveries, POLL_SECONDS).not_done:
            if admin.execute("SELECT 1 FROM pg_locks WHERE NOT granted").fetchone():
                return

    with ThreadPoolExecutor() as executor:
        deliver(instances[0], held, request, run_other)
    deliveries[0].result()
    return read_state()


def has_race(instances: list[Handler], start: State, first: Sample, second: Sample) -> bool:
    if (first["key"], first.get("topic")) == (second["key"], second.get("topic")):
        return False
    orders = list(itertools.permutations([first, second]))
    serial_states = [run_serially(instances[0], start, *order) for order in orders]
    return any(
        overlap(instances, held, other, request) not in serial_states
        for held, other in orders
        for request in requests_from(start, instances[0], held)
    )


def check(subject: Subject, original: Subject) -> bool:
    """Prints the pairs of adjacent events that race, and returns whether the label is right."""
    admin.execute("DROP SCHEMA IF EXISTS service CASCADE; CREATE SCHEMA service")
    admin.execute((subject.design.folder / "races.sql").read_text())
    reference = load(original)
    instances = [load(subject), load(subject)]
    samples = workload(subject.design)
    start = read_state()
    races = []
    for number, sample in enumerate(samples, 1):
        expected = run_serially(reference, start, sample)
        if any(state != expected for state in redelivered_states(instances[0], start, sample)):
            print(f"WRONG {subject.name}: event {number} goes wrong with one instance")
            return False
        if number < len(samples) and has_race(instances, start, sample, samples[number]):
            races.append(f"{number}+{number + 1}")
        start = expected
    is_right = bool(races) == (subject.kind is Kind.HARMFUL)
    print("ok" if is_right else "WRONG", subject.name, subject.kind.value, *races, flush=True)
    return is_right


def main() -> int:
    subjects = [subject for subject in all_subjects() if Group.RACE in subject.design.groups]
    originals = {subject.design.name: subject for subject in subjects if subject.group is None}
    with patch("psycopg.connect", Connection.connect), patch("time.sleep"):
        results = [check(subject, originals[subject.design.name]) for subject in subjects]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
