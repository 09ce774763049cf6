"""Runs a subject's programs on in-memory clients, with an error or a crash at one request."""

import contextlib
import functools
import io
import json
import os
import re
import sqlite3
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from types import CodeType, SimpleNamespace
from typing import Any
from unittest.mock import patch

from services import runtime
from services.runtime import Message, RetriableError, Row
from subjects import SERVICES, Subject

MAX_REQUESTS = 300
SCHEMA = (SERVICES / "schema.sql").read_text().replace("bigserial", "integer")


class Killed(BaseException):
    pass


class Idle(BaseException):
    pass


class Stalled(BaseException):
    pass


class FatalError(Exception):
    pass


def order_message(number: int, cents: int) -> Message:
    order = {"id": f"e-{number}", "customer": "k", "cents": cents}
    return Message("k", json.dumps(order).encode(), None)


@functools.cache
def compiled(file: str, source: str | None) -> CodeType:
    return compile(source or (SERVICES / file).read_text(), file, "exec")


class Servers:
    def __init__(self, error_at: int = 0, kill_at: int = 0, has_duplicate: bool = False) -> None:
        self.error_at = error_at
        self.kill_at = kill_at
        self.requests = 0
        self.database = sqlite3.connect(":memory:")
        self.database.row_factory = sqlite3.Row
        self.database.executescript(SCHEMA)
        orders = [order_message(number, 10**number) for number in range(3)]
        invalid = [Message("k", b"", None), Message("k", b"{", None), order_message(3, -1)]
        duplicates = orders[:1] if has_duplicate else []
        self.topics = {
            "orders": orders[:1] + invalid + orders[1:] + duplicates,
            "dlq": [order_message(4, 10**4)],
        }
        self.acknowledged: dict[str, set[int]] = defaultdict(set)
        self.output: list[str] = []
        self.transactional_output: list[str] = []
        self.charges: dict[object, str] = {}

    def request(self, error: type[Exception] | None = RetriableError) -> None:
        self.requests += 1
        if self.requests > MAX_REQUESTS:
            raise Stalled
        if self.requests == self.kill_at:
            raise Killed
        if self.requests == self.error_at and error:
            raise error

    def rows(self, table: str) -> list[tuple[Any, ...]]:
        return sorted(map(tuple, self.database.execute(f"SELECT * FROM {table}")))

    def run_until_idle(self, role: str, program: CodeType) -> None:
        def sleep(_seconds: float) -> None:
            if role == "relay" and not self.rows("outbox"):
                raise Idle

        while True:
            try:
                with patch("time.sleep", sleep), contextlib.suppress(Idle):
                    exec(program, {})
                return
            except (Killed, FatalError):
                continue
            finally:
                self.database.rollback()

    def final_state(self, subject: Subject) -> object:
        """Returns None if the subject stalls."""
        classes = (Database, Consumer, Producer, TransactionalProducer, Api)
        clients = SimpleNamespace(**{cls.__name__: functools.partial(cls, self) for cls in classes})
        module_names = ("postgres_client", "kafka_clients", "pulsar_clients", "api_client")
        with (
            patch.dict(sys.modules, dict.fromkeys(module_names, clients), runtime=runtime),
            patch.object(os, "environ", {"TOPIC": "orders", "DLQ": "dlq", "OUTPUT": "out"}),
            contextlib.redirect_stderr(io.StringIO()),
        ):
            try:
                for role in ("redriver", "consumer", "relay"):
                    if file := subject.design.programs.get(role):
                        self.run_until_idle(role, compiled(file, subject.changed_files.get(file)))
            except Stalled:
                return None
        first_publishes = dict.fromkeys(self.output)
        return (
            [self.rows(table) for table in ("inbox", "entries", "payments", "balances")],
            [json.loads(value)["id"] for value in first_publishes],
            self.transactional_output,
            {message.value for message in self.topics["dlq"]},
            Counter(self.charges.values()),
        )


class Client:
    def __init__(self, servers: Servers, topic: str = "", **options: object) -> None:
        self.servers = servers
        self.topic = topic
        self.options = options

    def submit(self, method: Callable[..., object], *arguments: object, **options: object) -> None:
        """Models the unread result, but not the concurrency."""
        with contextlib.suppress(RetriableError, FatalError):
            method(*arguments, **options)


class Database(Client):
    is_aborted = False

    def execute(self, statement: str, *parameter_sets: Row) -> list[Row]:
        statement = re.sub(r"%\((\w+)\)s", r":\1", statement)
        rows: list[Row] = []
        for parameters in parameter_sets:
            if self.is_aborted:
                raise RetriableError
            try:
                self.servers.request()
                rows.extend(map(dict, self.servers.database.execute(statement, parameters)))
            except (RetriableError, sqlite3.IntegrityError) as error:
                self.is_aborted = not self.options.get("autocommit")
                raise RetriableError from error
            if self.options.get("autocommit"):
                self.servers.database.commit()
        return rows

    def commit(self) -> None:
        try:
            self.servers.request()
            # PostgreSQL rolls an aborted transaction back at its COMMIT, without an error.
            if not self.is_aborted:
                self.servers.database.commit()
        finally:
            self.reset()

    def reset(self) -> None:
        self.servers.database.rollback()
        self.is_aborted = False


class Consumer(Client):
    membership = None

    def messages(self) -> Iterator[Message]:
        for offset, message in enumerate(self.servers.topics[self.topic]):
            if offset not in self.servers.acknowledged[self.topic]:
                yield Message(message.key, message.value, offset)

    def valid_messages(self) -> Iterator[Message]:
        return (message for message in self.messages() if message.order)

    def batches(self, size: int) -> Iterator[list[Message]]:
        messages = list(self.messages())
        return (messages[start : start + size] for start in range(0, len(messages), size))

    def acknowledge(self, message: Message) -> None:
        self.servers.request(error=None)
        self.servers.acknowledged[self.topic].add(message.raw)

    def commit_offsets(self, *messages: Message) -> None:
        self.servers.request(FatalError)
        self.servers.acknowledged[self.topic] = set(range(messages[-1].raw + 1))


class Producer(Client):
    def publish(self, _key: str, value: str) -> None:
        self.servers.request()
        self.servers.output.append(value)

    def forward(self, message: Message) -> None:
        self.servers.request()
        self.servers.topics[self.topic].append(message)


class TransactionalProducer(Client):
    values: tuple[str, ...] = ()
    next_offset = 0
    needs_abort = False

    def request(self) -> None:
        if self.needs_abort:
            raise FatalError
        try:
            self.servers.request(FatalError)
        except FatalError:
            self.needs_abort = True
            raise

    def publish(self, _key: str, value: str) -> None:
        self.request()
        self.values += (value,)

    def send_offsets(self, message: Message, _membership: None) -> None:
        self.request()
        self.next_offset = message.raw + 1

    def commit(self) -> None:
        try:
            self.request()
            self.servers.transactional_output.extend(self.values)
            self.servers.acknowledged["orders"].update(range(self.next_offset))
        finally:
            self.values = ()
            self.next_offset = 0
            self.needs_abort = False


class Api(Client):
    def post(self, _path: str, body: Row, idempotency_key: str | None = None) -> None:
        self.servers.request()
        self.servers.charges.setdefault(idempotency_key or object(), body["id"])
