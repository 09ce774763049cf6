"""Stores each valid order, and sends all other messages except tombstones to the DLQ."""

import os

from postgres_client import Database
from pulsar_clients import Consumer, Producer
from runtime import Message, retry

db = Database(autocommit=True)
producer = Producer(os.environ["DLQ"], initial_subscription="retained")
consumer = Consumer(os.environ["TOPIC"])


def handle(message: Message) -> None:
    if message.order:
        db.execute(
            "INSERT INTO payments VALUES (%(id)s, %(customer)s, %(cents)s) ON CONFLICT DO NOTHING",
            message.order,
        )
        consumer.acknowledge(message)
    elif message.value:
        producer.forward(message)
        consumer.acknowledge(message)
    else:
        consumer.acknowledge(message)


for received in consumer.messages():
    retry(handle, received)
