"""Keeps a clinic's rota, patients and beds. Each command has another defence against a race."""

import os

from commands import claim, db, dispatch, refuse
from postgres_client import Database
from pulsar_clients import Consumer
from runtime import Row

autocommit_db = Database(autocommit=True)


def leave(command: Row) -> None:
    """One doctor of each ward must stay on call."""
    db.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", {})
    if claim(command):
        on_call = db.execute("SELECT id FROM doctors WHERE ward = %(item)s AND on_call", command)
        if len(on_call) > 1:
            db.execute("UPDATE doctors SET on_call = false WHERE id = %(user)s", command)
        else:
            refuse(command)
    db.commit()


def register(command: Row) -> None:
    """A patient must have one row, although the table has no unique key."""
    if claim(command):
        db.execute("SELECT pg_advisory_xact_lock(hashtext(%(item)s))", command)
        if not db.execute("SELECT 1 FROM patients WHERE name = %(item)s", command):
            db.execute("INSERT INTO patients VALUES (%(item)s)", command)
    db.commit()


def admit(command: Row) -> None:
    if claim(command):
        taken = db.execute(
            """UPDATE rooms SET free_beds = free_beds - %(amount)s
            WHERE id = %(item)s AND free_beds >= %(amount)s RETURNING id""",
            command,
        )
        if not taken:
            refuse(command)
    db.commit()


def tick(command: Row) -> None:
    """Setting a bit is idempotent, so it needs neither the inbox nor a transaction."""
    autocommit_db.execute(
        "UPDATE checklists SET steps = steps | %(amount)s WHERE id = %(item)s", command
    )


consumer = Consumer(os.environ["TOPIC"])
for message in consumer.messages():
    dispatch(message, leave, register, admit, tick)
    consumer.acknowledge(message)
