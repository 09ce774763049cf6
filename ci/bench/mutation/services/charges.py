"""Charges each order through an HTTP API, with the order's id as the idempotency key."""

import os

from api_client import Api
from kafka_clients import Consumer
from runtime import Message, retry

api = Api()
consumer = Consumer(os.environ["TOPIC"])


def handle(message: Message) -> None:
    api.post("/charges", message.order, idempotency_key=message.order["id"])
    consumer.commit_offsets(message)


for received in consumer.valid_messages():
    retry(handle, received)
