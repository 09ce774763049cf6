"""Books each order in one transaction with its inbox row."""

import os

from postgres_client import Database
from pulsar_clients import Consumer
from runtime import Message, retry

db = Database()
consumer = Consumer(os.environ["TOPIC"])


def handle(message: Message) -> None:
    order = message.order
    claimed = db.execute(
        "INSERT INTO inbox VALUES (%(id)s) ON CONFLICT DO NOTHING RETURNING id", order
    )
    if claimed:
        db.execute("INSERT INTO entries VALUES (%(id)s, %(customer)s, %(cents)s)", order)
        db.execute(
            """INSERT INTO balances VALUES (%(customer)s, %(cents)s)
            ON CONFLICT (customer) DO UPDATE SET cents = balances.cents + excluded.cents""",
            order,
        )
    db.commit()
    consumer.acknowledge(message)


for received in consumer.valid_messages():
    retry(handle, received, db.reset)
