"""Keeps accounts that several users share. Each command has another defence against a race."""

import os

from commands import claim, db, dispatch, refuse
from kafka_clients import Consumer
from runtime import RetriableError, Row


def deposit(command: Row) -> None:
    if claim(command):
        db.execute("UPDATE accounts SET cents = cents + %(amount)s WHERE id = %(item)s", command)
    db.commit()


def withdraw(command: Row) -> None:
    if claim(command):
        accounts = db.execute("SELECT cents FROM accounts WHERE id = %(item)s FOR UPDATE", command)
        if accounts and accounts[0]["cents"] >= command["amount"]:
            db.execute(
                "UPDATE accounts SET cents = cents - %(amount)s WHERE id = %(item)s", command
            )
        else:
            refuse(command)
    db.commit()


def refund(command: Row) -> None:
    db.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", {})
    if claim(command):
        for account in db.execute("SELECT id, cents FROM accounts WHERE id = %(item)s", command):
            account["cents"] += command["amount"]
            db.execute("UPDATE accounts SET cents = %(cents)s WHERE id = %(id)s", account)
    db.commit()


def reward(command: Row) -> None:
    if claim(command):
        for card in db.execute("SELECT * FROM cards WHERE id = %(item)s", command):
            card["points"] += command["amount"]
            updated = db.execute(
                """UPDATE cards SET points = %(points)s, version = version + 1
                WHERE id = %(id)s AND version = %(version)s RETURNING id""",
                card,
            )
            if not updated:
                raise RetriableError("the card has changed")
    db.commit()


def invoice(command: Row) -> None:
    if claim(command):
        db.execute("LOCK TABLE invoices IN SHARE ROW EXCLUSIVE MODE", {})
        db.execute(
            """INSERT INTO invoices SELECT %(id)s, %(item)s, coalesce(max(number), 0) + 1
            FROM invoices WHERE account = %(item)s""",
            command,
        )
    db.commit()


consumer = Consumer(os.environ["TOPIC"])
for [message] in consumer.batches(1):
    dispatch(message, deposit, withdraw, refund, reward, invoice)
    consumer.commit_offsets(message)
