"""Writes each payment in one transaction with its outbox row."""

import json
import os
import uuid

from kafka_clients import Consumer
from postgres_client import Database
from runtime import Message, retry

db = Database()
consumer = Consumer(os.environ["TOPIC"])


def handle(message: Message) -> None:
    order = message.order
    body = json.dumps(order | {"message_id": str(uuid.uuid4())})
    new_payments = db.execute(
        """INSERT INTO payments VALUES (%(id)s, %(customer)s, %(cents)s)
        ON CONFLICT DO NOTHING RETURNING id, customer, cents""",
        order,
    )
    if new_payments:
        db.execute(
            "INSERT INTO outbox (customer, body) VALUES (%(customer)s, %(body)s)",
            order | {"body": body},
        )
    db.commit()
    consumer.commit_offsets(message)


for received in consumer.valid_messages():
    retry(handle, received, db.reset)
