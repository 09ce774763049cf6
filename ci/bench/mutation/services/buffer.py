"""Buffers orders while a backlog lasts, and books the buffer in one transaction.

After its last attempt, it nacks the buffered messages and goes on.
"""

import os
import sys
import time

import pulsar
from bookings import book
from postgres_client import Database
from pulsar_clients import client
from runtime import PAUSE_SECONDS, RetriableError, Row, parse_order

POLL_SIZE = 100
POLL_BYTES = 10 * 1024 * 1024
POLL_MILLISECONDS = 100
BUFFER_SIZE = 1000
ATTEMPTS = 3

db = Database()
consumer = client.subscribe(
    os.environ["TOPIC"],
    os.environ["GROUP"],
    consumer_type=pulsar.ConsumerType.Shared,
    initial_position=pulsar.InitialPosition.Earliest,
    negative_ack_redelivery_delay_ms=1000,
    batch_receive_policy=pulsar.ConsumerBatchReceivePolicy(
        POLL_SIZE, POLL_BYTES, POLL_MILLISECONDS
    ),
)


def write_with_retries(orders: list[Row]) -> None:
    for attempt in range(1, ATTEMPTS + 1):
        try:
            book(db, orders)
            return
        except RetriableError as error:
            print(f"attempt {attempt} failed:", error, file=sys.stderr)
            db.reset()
            time.sleep(PAUSE_SECONDS)
    raise RetriableError(f"all {ATTEMPTS} attempts failed")


def flush(orders: list[Row], messages: list[pulsar.Message]) -> None:
    try:
        write_with_retries(orders)
    except RetriableError:
        for message in messages:
            consumer.negative_acknowledge(message)
    else:
        for message in messages:
            consumer.acknowledge(message)


def receive() -> None:
    orders: list[Row] = []
    unacknowledged: list[pulsar.Message] = []
    while True:
        messages = consumer.batch_receive()
        for message in messages:
            order = parse_order(message.data())
            if not order:
                continue
            orders.append(order)
        unacknowledged.extend(messages)
        has_backlog = len(messages) == POLL_SIZE
        if has_backlog and len(unacknowledged) < BUFFER_SIZE:
            continue
        if unacknowledged:
            flush(orders, unacknowledged)
        orders.clear()
        unacknowledged.clear()


receive()
