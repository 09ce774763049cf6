"""Moves dead letters back to the source topic."""

import os

from pulsar_clients import Consumer, Producer
from runtime import Message, retry

producer = Producer(os.environ["TOPIC"])
consumer = Consumer(os.environ["DLQ"])


def handle(message: Message) -> None:
    producer.forward(message)
    consumer.acknowledge(message)


for received in consumer.messages():
    retry(handle, received)
