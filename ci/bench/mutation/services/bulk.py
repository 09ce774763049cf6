"""Books each poll in one transaction, then commits its offsets. Exits after its last attempt."""

import os
import sys
import time
from contextlib import closing
from typing import Any

import confluent_kafka as kafka
from bookings import book
from kafka_clients import SERVER, without_errors
from postgres_client import Database
from runtime import PAUSE_SECONDS, POLL_SECONDS, RetriableError, Row, parse_order

POLL_SIZE = 500
ATTEMPTS = 5

db = Database()
consumer = kafka.Consumer({
    **SERVER,
    "group.id": os.environ["GROUP"],
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "isolation.level": "read_committed",
    "heartbeat.interval.ms": 1000,
})


def write_with_retries(orders: list[Row]) -> None:
    for attempt in range(1, ATTEMPTS + 1):
        try:
            book(db, orders)
            return
        except RetriableError as error:
            print(f"attempt {attempt} failed:", error, file=sys.stderr)
            db.reset()
            if attempt == ATTEMPTS:
                raise
            time.sleep(PAUSE_SECONDS)


def acknowledge(records: list[kafka.Message]) -> None:
    last_records = {record.partition(): record for record in records}
    offsets = [next_offset(record) for record in last_records.values()]
    for result in consumer.commit(offsets=offsets, asynchronous=False):
        if result.error:
            raise kafka.KafkaException(result.error)


def next_offset(record: Any) -> kafka.TopicPartition:
    return kafka.TopicPartition(record.topic(), record.partition(), record.offset() + 1)


def receive() -> None:
    while True:
        records = without_errors(consumer.consume(POLL_SIZE, POLL_SECONDS))
        if not records:
            continue
        orders = []
        for record in records:
            order = parse_order(record.value())
            if not order:
                continue
            orders.append(order)
        write_with_retries(orders)
        acknowledge(records)


with closing(consumer):
    consumer.subscribe([os.environ["TOPIC"]])
    receive()
