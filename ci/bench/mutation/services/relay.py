"""Publishes the rows of the outbox in order, and deletes each after its publish."""

import os
import time

from kafka_clients import Producer
from postgres_client import Database
from runtime import PAUSE_SECONDS, retry

ROWS_PER_POLL = 100

db = Database(autocommit=True)
producer = Producer(os.environ["OUTPUT"])


def handle(limit: int) -> None:
    rows = db.execute("SELECT * FROM outbox ORDER BY position LIMIT %(limit)s", {"limit": limit})
    for row in rows:
        producer.publish(row["customer"], row["body"])
        db.execute("DELETE FROM outbox WHERE position = %(position)s", row)


while True:
    retry(handle, ROWS_PER_POLL)
    time.sleep(PAUSE_SECONDS)
