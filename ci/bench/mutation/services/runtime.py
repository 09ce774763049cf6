"""The messages, errors and retry loop that the services share. This file is not mutated."""

import functools
import json
import queue
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Concatenate, ParamSpec, TypeVar

Row = dict[str, Any]
Parameters = ParamSpec("Parameters")
Result = TypeVar("Result")
Input = TypeVar("Input")
AnyClient = TypeVar("AnyClient", bound="Client")

PAUSE_SECONDS = 0.5
POLL_SECONDS = 0.2


class RetriableError(Exception):
    """The handler can run again. Any other error ends the process."""


def parse_order(value: bytes | None) -> Row:
    """Empty for a tombstone or an invalid value."""
    try:
        fields = json.loads(value or b"")
        order = {name: fields[name] for name in ("id", "customer", "cents")}
        return order if order["cents"] > 0 else {}
    except (ValueError, KeyError, TypeError):
        return {}


@dataclass
class Message:
    key: str
    value: bytes
    # The client library's own message.
    raw: Any

    @functools.cached_property
    def order(self) -> Row:
        return parse_order(self.value)


class Client:
    """Sends its requests in order, like one connection of an asynchronous client library."""

    def __init__(self) -> None:
        self.submitted: queue.Queue[Callable[[], object]] = queue.Queue()
        self.sender = threading.Thread(target=self.send_submitted, daemon=True)

    def submit(self, method: Callable[..., object], *arguments: object, **options: object) -> None:
        """Starts a request whose result is never read. Only mutants call this."""
        self.submitted.put(functools.partial(method, *arguments, **options))
        if not self.sender.is_alive():
            self.sender.start()

    def send_submitted(self) -> None:
        while True:
            try:
                self.submitted.get()()
            except Exception as error:
                print("unread error:", error, file=sys.stderr)
            self.submitted.task_done()


def request(
    method: Callable[Concatenate[AnyClient, Parameters], Result],
) -> Callable[Concatenate[AnyClient, Parameters], Result]:
    """Makes a method wait for the requests that were submitted to its client."""

    def send(
        client: AnyClient, /, *arguments: Parameters.args, **options: Parameters.kwargs
    ) -> Result:
        if threading.current_thread() is not client.sender:
            client.submitted.join()
        return method(client, *arguments, **options)

    return send


def retry(
    handle: Callable[[Input], None], work: Input, recover: Callable[[], None] = lambda: None
) -> None:
    while True:
        try:
            return handle(work)
        except RetriableError as error:
            print("retrying after:", error, file=sys.stderr)
            recover()
            time.sleep(PAUSE_SECONDS)
