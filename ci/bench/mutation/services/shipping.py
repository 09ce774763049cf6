"""Joins two topics: an order ships when it is both placed and paid, whichever comes first."""

import os

from commands import claim, db, dispatch
from kafka_clients import Consumer
from runtime import Row

SHIP = "INSERT INTO shipments VALUES (%(item)s) ON CONFLICT DO NOTHING"


def place(command: Row) -> None:
    if claim(command):
        db.execute("SELECT pg_advisory_xact_lock(hashtext(%(item)s))", command)
        db.execute("INSERT INTO orders VALUES (%(id)s, %(item)s)", command)
        if db.execute("SELECT 1 FROM payments WHERE reference = %(item)s", command):
            db.execute(SHIP, command)
    db.commit()


def pay(command: Row) -> None:
    if claim(command):
        db.execute("SELECT pg_advisory_xact_lock(hashtext(%(item)s))", command)
        db.execute("INSERT INTO payments VALUES (%(id)s, %(item)s)", command)
        if db.execute("SELECT 1 FROM orders WHERE reference = %(item)s", command):
            db.execute(SHIP, command)
    db.commit()


consumer = Consumer(os.environ["TOPIC"], os.environ["TOPIC"] + "-payments")
for [message] in consumer.batches(1):
    dispatch(message, place, pay)
    consumer.commit_offsets(message)
