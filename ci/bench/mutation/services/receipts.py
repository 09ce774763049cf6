"""Charges each order and publishes its receipt. The client auto-commits the stored offsets.

Retries a transient error of the API without a limit, and exits after any other error.
"""

import json
import os
import sys
import time
from contextlib import closing

import confluent_kafka as kafka
from api_client import Api
from kafka_clients import SERVER, produce_and_wait, without_errors
from runtime import PAUSE_SECONDS, POLL_SECONDS, RetriableError, Row, parse_order

# Small, because each record costs two round trips.
POLL_SIZE = 10
TRANSIENT_STATUSES = {408, 429, 500, 502, 503, 504}

api = Api()
producer = kafka.Producer({**SERVER, "acks": "all"})
consumer = kafka.Consumer({
    **SERVER,
    "group.id": os.environ["GROUP"],
    "auto.offset.reset": "earliest",
    "enable.auto.commit": True,
    "enable.auto.offset.store": False,
    "auto.commit.interval.ms": 1000,
    "heartbeat.interval.ms": 1000,
})


def write_with_retries(order: Row) -> None:
    while True:
        try:
            status = api.send("/charges", order, idempotency_key=order["id"])
            if status in TRANSIENT_STATUSES:
                raise RetriableError(f"status {status}")
            if status >= 300:
                raise RuntimeError(f"the API refused order {order['id']} with status {status}")
            return
        except RetriableError as error:
            print("retrying after:", error, file=sys.stderr)
            time.sleep(PAUSE_SECONDS)


def acknowledge(records: list[kafka.Message]) -> None:
    for record in records:
        consumer.store_offsets(record)


def receive() -> None:
    while True:
        records = without_errors(consumer.consume(POLL_SIZE, POLL_SECONDS))
        if not records:
            continue
        for record in records:
            order = parse_order(record.value())
            if not order:
                continue
            write_with_retries(order)
            receipt = json.dumps({"id": order["id"], "charged": order["cents"]})
            produce_and_wait(producer, os.environ["OUTPUT"], order["customer"], receipt)
        acknowledge(records)


with closing(consumer):
    consumer.subscribe([os.environ["TOPIC"]])
    receive()
