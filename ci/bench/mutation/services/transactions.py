"""Publishes a debit for each order, in one Kafka transaction with the order's offset."""

import json
import os

from kafka_clients import Consumer, TransactionalProducer
from runtime import Message

producer = TransactionalProducer(os.environ["OUTPUT"])
consumer = Consumer(os.environ["TOPIC"])


def handle(message: Message) -> None:
    debit = json.dumps({"order": message.order["id"], "debit": message.order["cents"]})
    producer.publish(message.key, debit)
    producer.send_offsets(message, consumer.membership)
    producer.commit()


for received in consumer.valid_messages():
    handle(received)
