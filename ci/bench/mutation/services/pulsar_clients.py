"""Pulsar clients, with a shared subscription."""

import os
from collections.abc import Iterator
from typing import Any

import pulsar
from runtime import Client, Message, RetriableError, request

client = pulsar.Client(os.environ["BROKER"], logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Warn))


def subscribe(topic: str, subscription: str) -> Any:
    start = pulsar.InitialPosition.Earliest
    return client.subscribe(topic, subscription, pulsar.ConsumerType.Shared, initial_position=start)


class Consumer:
    def __init__(self, topic: str) -> None:
        self.consumer = subscribe(topic, os.environ["GROUP"])

    def messages(self) -> Iterator[Message]:
        while True:
            raw = self.consumer.receive()
            yield Message(raw.partition_key(), raw.data(), raw)

    def valid_messages(self) -> Iterator[Message]:
        for message in self.messages():
            if message.order:
                yield message
            else:
                self.acknowledge(message)

    def acknowledge(self, message: Message) -> None:
        """Neither waits nor fails, because the Python client cannot request ACK receipts."""
        self.consumer.acknowledge(message.raw)


class Producer(Client):
    def __init__(self, topic: str, initial_subscription: str | None = None) -> None:
        """The initial subscription makes a topic without consumers keep its messages."""
        super().__init__()
        self.topic = topic
        self.initial_subscription = initial_subscription
        self.producer: Any = None

    @request
    def forward(self, message: Message) -> None:
        try:
            if self.producer is None:
                if self.initial_subscription:
                    subscribe(self.topic, self.initial_subscription).close()
                self.producer = client.create_producer(self.topic)
            properties = message.raw.properties()
            self.producer.send(message.value, partition_key=message.key, properties=properties)
        except pulsar.PulsarException as error:
            # Some errors disable a producer.
            self.producer = None
            raise RetriableError(error) from error
