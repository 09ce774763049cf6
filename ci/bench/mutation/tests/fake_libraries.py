"""In-memory stand-ins for confluent-kafka and pulsar-client, on a topic with one partition.

They implement the settings that are mutated as the clients document them.
"""

from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

from tests.fake_cluster import Cluster, Record
from tests.fakes import FatalError


class KafkaConsumer:
    def __init__(self, cluster: Cluster, settings: dict[str, Any]) -> None:
        self.cluster = cluster
        self.auto_commits = settings.get("enable.auto.commit", True)
        self.auto_stores = settings.get("enable.auto.offset.store", True)
        self.reads_aborted = settings.get("isolation.level") == "read_uncommitted"
        self.stored_offset: int | None = None
        if cluster.committed_offset is not None:
            self.position = cluster.committed_offset
        elif settings.get("auto.offset.reset") == "earliest":
            self.position = 0
        else:
            self.position = len(cluster.log)
        cluster.background_task = self.auto_commit

    def subscribe(self, _topics: list[str]) -> None:
        pass

    def auto_commit(self) -> None:
        if self.auto_commits and self.stored_offset is not None:
            self.cluster.committed_offset = self.stored_offset

    def available(self) -> list[Record]:
        records = self.cluster.log[self.position :]
        return [record for record in records if self.reads_aborted or not record.is_aborted]

    def consume(self, size: int, _timeout: float) -> list[Record]:
        records = self.cluster.poll(self.available)[:size]
        if records:
            self.position = records[-1].offset() + 1
            if self.auto_stores:
                self.stored_offset = self.position
        return records

    def store_offsets(self, record: Record) -> None:
        self.stored_offset = record.offset() + 1

    def commit(self, offsets: list[int], asynchronous: bool) -> list[object]:
        self.cluster.request(FatalError)
        [self.cluster.committed_offset] = offsets
        return []

    def close(self) -> None:
        if not self.cluster.was_just_killed():
            self.auto_commit()


class KafkaProducer:
    def __init__(self, cluster: Cluster, settings: dict[str, Any]) -> None:
        self.cluster = cluster
        self.waits_for_replicas = settings.get("acks", "all") == "all"

    def produce(self, _topic: str, value: str, _key: str, on_delivery: Callable[..., None]) -> None:
        """The error is a leader that crashes before it has replicated the message."""
        try:
            self.cluster.request(FatalError)
        except FatalError as error:
            on_delivery(error if self.waits_for_replicas else None, None)
        else:
            self.cluster.output.append(value)
            on_delivery(None, None)

    def flush(self) -> None:
        pass


class PulsarConsumer:
    def __init__(self, cluster: Cluster, _topic: str, _subscription: str, **options: Any) -> None:
        self.cluster = cluster
        self.options = options
        if cluster.committed_offset is None:
            starts_at_end = options["initial_position"] == "latest"
            cluster.committed_offset = len(cluster.log) if starts_at_end else 0
        # For each delivered offset, the time from which it is redelivered.
        self.redelivery_times: dict[int, float] = {}

    def available(self) -> list[Record]:
        return [
            record
            for record in self.cluster.backlog()
            if self.redelivery_times.get(record.offset(), 0) <= self.cluster.seconds
        ]

    def batch_receive(self) -> list[Record]:
        records = self.cluster.poll(self.available)[: self.options["batch_receive_policy"]]
        for record in records:
            self.redelivery_times[record.offset()] = float("inf")
        return records

    def acknowledge(self, record: Record) -> None:
        self.cluster.request(error=None)
        self.cluster.acknowledged_offsets.add(record.offset())

    def acknowledge_cumulative(self, record: Record) -> None:
        if self.options["consumer_type"] != "shared":
            self.cluster.committed_offset = record.offset() + 1

    def negative_acknowledge(self, record: Record) -> None:
        delay_seconds = self.options["negative_ack_redelivery_delay_ms"] / 1000
        self.redelivery_times[record.offset()] = self.cluster.seconds + delay_seconds


def fake_libraries(cluster: Cluster) -> dict[str, object]:
    kafka = SimpleNamespace(
        Consumer=partial(KafkaConsumer, cluster),
        Producer=partial(KafkaProducer, cluster),
        KafkaException=FatalError,
        Message=Record,
        TopicPartition=lambda _topic, _partition, offset: offset,
    )
    pulsar_client = SimpleNamespace(subscribe=partial(PulsarConsumer, cluster))
    pulsar = SimpleNamespace(
        Client=lambda _url, logger: pulsar_client,
        ConsoleLogger=lambda _level: None,
        LoggerLevel=SimpleNamespace(Warn=None),
        ConsumerType=SimpleNamespace(Shared="shared", Exclusive="exclusive"),
        InitialPosition=SimpleNamespace(Earliest="earliest", Latest="latest"),
        ConsumerBatchReceivePolicy=lambda size, _bytes, _milliseconds: size,
        Message=Record,
    )
    return {"confluent_kafka": kafka, "pulsar": pulsar}
