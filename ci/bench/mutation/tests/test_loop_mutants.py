"""Checks the labels of the mutants of loops and settings, on in-memory client libraries."""

import contextlib
import io
import json
import os
import sys
import unittest
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial
from types import ModuleType, SimpleNamespace
from unittest.mock import patch

from operators import Group
from services import runtime
from services.runtime import RetriableError, Row
from subjects import Kind, Subject, all_subjects
from tests.fake_cluster import Aborted, Cluster, Conditions, Wave
from tests.fake_libraries import fake_libraries
from tests.fakes import Database, FatalError, Idle, Killed, Stalled, compiled, order_message

SUBJECTS = [subject for subject in all_subjects() if Group.LOOP in subject.design.groups]
ENVIRONMENT = {"BROKER": "", "GROUP": "app", "TOPIC": "orders", "OUTPUT": "out"}
SHARED_MODULES = ("kafka_clients", "pulsar_clients", "bookings")
RESTART_SECONDS = 1
OUTAGE_SECONDS = 45


@dataclass(frozen=True)
class Effects:
    payments: list[str]
    balances: list[tuple[str, int]]
    charges: Counter[str]
    receipts: set[str]


def order(number: int) -> bytes:
    return order_message(number, number + 1).value


def send_charge(cluster: Cluster, _path: str, body: Row, idempotency_key: str) -> int:
    try:
        cluster.request()
    except RetriableError:
        return cluster.conditions.error_status
    cluster.charges.setdefault(idempotency_key, body["id"])
    # A second request, because the response can be lost after the charge.
    cluster.request()
    return 200


@contextlib.contextmanager
def connected_to(cluster: Cluster) -> Iterator[None]:
    api = SimpleNamespace(send=partial(send_charge, cluster))
    modules = {
        **fake_libraries(cluster),
        "runtime": runtime,
        "api_client": SimpleNamespace(Api=lambda: api),
        "postgres_client": SimpleNamespace(Database=partial(Database, cluster)),
    }
    with (
        patch.dict(sys.modules, modules),
        patch.object(os, "environ", ENVIRONMENT),
        patch("time.sleep", cluster.sleep),
        patch("time.monotonic", lambda: cluster.seconds),
        contextlib.redirect_stderr(io.StringIO()),
    ):
        for name in SHARED_MODULES:
            sys.modules[name] = ModuleType(name)
            exec(compiled(f"{name}.py", None), vars(sys.modules[name]))
        yield


def run(subject: Subject, conditions: Conditions) -> Cluster:
    """Restarts the program after a crash or an error, but not after exit code 0."""
    cluster = Cluster(conditions)
    file = subject.design.programs["consumer"]
    program = compiled(file, subject.changed_files.get(file))
    with connected_to(cluster), contextlib.suppress(Idle, Stalled):
        while True:
            cluster.publish_wave()
            try:
                exec(program, {})
                break
            except (Killed, FatalError, RetriableError, RuntimeError):
                cluster.database.rollback()
                cluster.sleep(RESTART_SECONDS)
    cluster.database.rollback()
    return cluster


def effects(cluster: Cluster) -> Effects:
    return Effects(
        payments=[event for event, *_ in cluster.rows("payments")],
        balances=cluster.rows("balances"),
        charges=Counter(cluster.charges.values()),
        receipts={json.loads(receipt)["id"] for receipt in cluster.output},
    )


def expected_effects(subject: Subject, waves: list[Wave]) -> Effects:
    values = [value for wave in waves for value in wave if isinstance(value, bytes)]
    orders = filter(None, map(runtime.parse_order, values))
    cents = {order["id"]: order["cents"] for order in orders}
    if subject.design.name == "receipts":
        return Effects([], [], Counter(cents.keys()), set(cents))
    return Effects(sorted(cents), [("k", sum(cents.values()))], Counter(), set())


def all_conditions(subject: Subject) -> Iterator[Conditions]:
    usual = Conditions([[order(0), order(1)], [order(2)], [order(3)]])
    yield usual
    yield replace(usual, is_new_group=True)
    yield Conditions([[order(0), None, b"{", order(1), order(1), order(2)], [order(0)]])
    yield Conditions([[order(number) for number in range(2000)]])
    if subject.design.broker == "kafka":
        yield Conditions([[order(0), Aborted(order(1)), order(2)]])
    for number in range(1, run(subject, usual).requests + 1):
        yield replace(usual, kill_at=number)
        yield replace(usual, error_at=number)
        yield replace(usual, error_at=number, error_status=403)
        yield replace(usual, error_at=number, error_seconds=OUTAGE_SECONDS)


def is_harmed(subject: Subject, conditions: Conditions) -> bool:
    cluster = run(subject, conditions)
    has_wrong_effects = effects(cluster) != expected_effects(subject, conditions.waves)
    return has_wrong_effects or bool(cluster.backlog())


class LoopMutantsTest(unittest.TestCase):
    def test_with_one_event_at_a_time_each_program_has_the_right_effects(self) -> None:
        """So a mutant is not harmful merely because its operator has broken the program."""
        serial = Conditions([[order(number)] for number in range(3)], has_empty_polls=False)
        for subject in SUBJECTS:
            with self.subTest(subject.name):
                expected = expected_effects(subject, serial.waves)
                self.assertEqual(effects(run(subject, serial)), expected)

    def test_some_condition_harms_exactly_the_harmful_mutants(self) -> None:
        for subject in SUBJECTS:
            with self.subTest(subject.name):
                harms = (is_harmed(subject, conditions) for conditions in all_conditions(subject))
                self.assertEqual(any(harms), subject.kind is Kind.HARMFUL)
