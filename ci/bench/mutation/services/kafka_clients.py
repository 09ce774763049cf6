"""Synchronous Kafka clients."""

import atexit
import os
from collections.abc import Iterator
from typing import Any

import confluent_kafka as kafka
from runtime import Client, Message, RetriableError, request

SERVER: dict[str, Any] = {"bootstrap.servers": os.environ["BROKER"]}


def next_offsets(*messages: Message) -> list[kafka.TopicPartition]:
    """The messages must be of one topic."""
    last_records = {message.raw.partition(): message.raw for message in messages}
    return [
        kafka.TopicPartition(record.topic(), partition, record.offset() + 1)
        for partition, record in last_records.items()
    ]


def without_errors(records: list[kafka.Message]) -> list[kafka.Message]:
    """The client recovers from the errors that a poll reports, unless one is fatal."""
    for record in records:
        error = record.error()
        if error and error.fatal():
            raise kafka.KafkaException(error)
    return [record for record in records if not record.error()]


def produce_and_wait(producer: kafka.Producer, topic: str, key: str, value: str) -> None:
    errors: list[object] = []
    producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if not errors or errors[0] is not None:
        raise kafka.KafkaException(*errors)


class Consumer(Client):
    def __init__(self, *topics: str) -> None:
        super().__init__()
        self.consumer = kafka.Consumer({
            **SERVER,
            "group.id": os.environ["GROUP"],
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "heartbeat.interval.ms": 1000,
        })
        self.membership: Any = None
        self.consumer.subscribe(list(topics), on_assign=self.remember_membership)
        atexit.register(self.close)

    def remember_membership(self, *_: object) -> None:
        # An expelled member's current metadata has no generation, so it would not be fenced.
        self.membership = self.consumer.consumer_group_metadata()

    def batches(self, size: int) -> Iterator[list[Message]]:
        while True:
            batch: list[Message] = []
            while len(batch) < size:
                record = self.consumer.poll(0 if batch else 1)
                if record is None or record.error():
                    break
                key = record.key() or b""
                batch.append(Message(key.decode(), record.value() or b"", record))
            if batch:
                yield batch

    def valid_messages(self) -> Iterator[Message]:
        for [message] in self.batches(1):
            if message.order:
                yield message
            else:
                self.commit_offsets(message)

    @request
    def commit_offsets(self, *messages: Message) -> None:
        results = self.consumer.commit(offsets=next_offsets(*messages), asynchronous=False)
        for result in results:
            if result.error:
                raise kafka.KafkaException(result.error)

    @request
    def close(self) -> None:
        self.consumer.close()


class Producer(Client):
    def __init__(self, topic: str) -> None:
        super().__init__()
        self.topic = topic
        self.producer = kafka.Producer(SERVER)

    @request
    def publish(self, key: str, value: str) -> None:
        try:
            produce_and_wait(self.producer, self.topic, key, value)
        except kafka.KafkaException as error:
            # The producer caches some errors of a topic.
            self.producer = kafka.Producer(SERVER)
            raise RetriableError(error) from error


class TransactionalProducer(Client):
    """A transaction is always open. After an error, a restart resumes at the committed offsets."""

    def __init__(self, topic: str) -> None:
        super().__init__()
        self.topic = topic
        transactional_id = os.environ["TRANSACTIONAL_ID"]
        # After a re-bootstrap, librdkafka can hang in `send_offsets` (docs/findings.md).
        options = {"transactional.id": transactional_id, "metadata.recovery.strategy": "none"}
        self.producer = kafka.Producer({**SERVER, **options})
        self.producer.init_transactions()
        self.producer.begin_transaction()

    @request
    def publish(self, key: str, value: str) -> None:
        produce_and_wait(self.producer, self.topic, key, value)

    @request
    def send_offsets(self, message: Message, membership: Any) -> None:
        self.producer.send_offsets_to_transaction(next_offsets(message), membership)

    @request
    def commit(self) -> None:
        try:
            self.producer.commit_transaction()
        except kafka.KafkaException as error:
            if error.args[0].txn_requires_abort():
                self.producer.abort_transaction()
                self.producer.begin_transaction()
            raise
        self.producer.begin_transaction()
