"""Books up to four orders in one transaction. Only new payments change the balances."""

import os

from kafka_clients import Consumer
from postgres_client import Database
from runtime import Message, retry

db = Database()
consumer = Consumer(os.environ["TOPIC"])


def handle(batch: list[Message]) -> None:
    orders = [message.order for message in batch if message.order]
    new_payments = db.execute(
        """INSERT INTO payments VALUES (%(id)s, %(customer)s, %(cents)s)
        ON CONFLICT DO NOTHING RETURNING id, customer, cents""",
        *orders,
    )
    db.execute(
        """INSERT INTO balances VALUES (%(customer)s, %(cents)s)
        ON CONFLICT (customer) DO UPDATE SET cents = balances.cents + excluded.cents""",
        *new_payments,
    )
    db.commit()
    consumer.commit_offsets(*batch)


for received in consumer.batches(4):
    retry(handle, received, db.reset)
