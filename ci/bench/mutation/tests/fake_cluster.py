"""In-memory servers with a clock and a growing topic, for the services with their own loops."""

from collections.abc import Callable
from dataclasses import dataclass

from services.runtime import POLL_SECONDS, RetriableError
from tests.fakes import Idle, Killed, Servers, Stalled

# Longer than a nack delay.
IDLE_SECONDS = 3
# Longer than any outage.
MAX_SECONDS = 200


@dataclass(frozen=True)
class Aborted:
    """The value of a record whose transaction was aborted."""

    value: bytes


Wave = list[bytes | Aborted | None]


@dataclass(frozen=True)
class Conditions:
    # Each wave is published when the consumer has polled the earlier ones, or restarts.
    waves: list[Wave]
    has_empty_polls: bool = True
    is_new_group: bool = False
    kill_at: int = 0
    error_at: int = 0
    error_seconds: float = 0
    error_status: int = 503


class Record:
    def __init__(self, position: int, content: bytes | Aborted | None) -> None:
        self.position = position
        self.is_aborted = isinstance(content, Aborted)
        self.payload = content.value if isinstance(content, Aborted) else content

    def topic(self) -> str:
        return "orders"

    def partition(self) -> int:
        return 0

    def offset(self) -> int:
        return self.position

    def value(self) -> bytes | None:
        return self.payload

    def data(self) -> bytes:
        return self.payload or b""

    def error(self) -> None:
        return None


class Cluster(Servers):
    def __init__(self, conditions: Conditions) -> None:
        super().__init__()
        self.conditions = conditions
        self.waves = list(conditions.waves)
        self.log: list[Record] = []
        self.committed_offset = None if conditions.is_new_group else 0
        self.acknowledged_offsets: set[int] = set()
        self.seconds = 0.0
        # Each server has its own type of error, so an outage affects only one.
        self.lasting_error: type[Exception] | None = None
        self.error_ends = 0.0
        self.last_activity = 0.0
        # Stands for a client's own thread, which can run before any request.
        self.background_task: Callable[[], None] = lambda: None

    def sleep(self, seconds: float) -> None:
        self.seconds += seconds
        self.last_activity = self.seconds
        if self.seconds > MAX_SECONDS:
            raise Stalled

    def was_just_killed(self) -> bool:
        return self.requests == self.conditions.kill_at

    def request(self, error: type[Exception] | None = RetriableError) -> None:
        self.background_task()
        self.requests += 1
        if self.was_just_killed():
            raise Killed
        starts_error = self.requests == self.conditions.error_at
        if starts_error:
            self.lasting_error = error
            self.error_ends = self.seconds + self.conditions.error_seconds
        error_lasts = error is self.lasting_error and self.seconds < self.error_ends
        if error and (starts_error or error_lasts):
            raise error

    def publish_wave(self) -> None:
        if self.waves:
            for content in self.waves.pop(0):
                self.log.append(Record(len(self.log), content))

    def poll(self, available: Callable[[], list[Record]]) -> list[Record]:
        self.request(error=None)
        records = available()
        if records:
            self.sleep(POLL_SECONDS)
            return records
        if self.waves:
            self.publish_wave()
            return [] if self.conditions.has_empty_polls else available()
        self.seconds += 1
        if self.seconds > self.last_activity + IDLE_SECONDS:
            raise Idle
        return []

    def backlog(self) -> list[Record]:
        return [
            record
            for record in self.log[self.committed_offset :]
            if record.offset() not in self.acknowledged_offsets and not record.is_aborted
        ]
