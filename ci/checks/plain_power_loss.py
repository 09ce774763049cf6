"""Kafka and a standalone Pulsar lose confirmed messages when all nodes lose power.

Observed with: Kafka 4.4.0 on one node and on three, and Pulsar 5.0.2.
Trigger: publish with the default settings, and cut the power before the kernel writes the data.
Cause: both confirm a message that is only in the page cache. That is documented, and no defect.
Workaround: log.flush.interval.messages=1 or journalSyncData=true. That is the control.

Each server's data is on a loop-mounted image. A copy of that image has only what has reached the
disk, so the program kills the servers, and starts new ones on the copies. ackproof instead shuts
the file system down, so the two methods check each other.

Run as root, on the Docker engine's machine:
    python plain_power_loss.py kafka apache/kafka:4.4.0 3
    python plain_power_loss.py pulsar apachepulsar/pulsar:5.0.2 1
The last argument is the number of nodes. The program removes its containers and mounts.
Exit code: 1 if messages are lost, 0 if none are, 2 if the control or the setup fails.
"""

import socket
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import confluent_kafka
import pulsar

TOPIC = "orders"
MESSAGES = 100
TIMEOUT_SECONDS = 300


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout.strip()


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def when_ready[T](action: Callable[[], T]) -> T:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return action()
        except confluent_kafka.KafkaException, pulsar.PulsarException:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


class Kafka:
    def __init__(self, image: str, nodes: int, syncs: bool) -> None:
        self.image = image
        self.syncs = syncs
        self.ports = [(free_port(), free_port()) for _ in range(nodes)]
        addresses = ",".join(f"127.0.0.1:{client_port}" for client_port, _ in self.ports)
        self.config = {"bootstrap.servers": addresses, "log_level": "0"}

    def docker_arguments(self, node: int, data: Path) -> list[str]:
        client_port, controller_port = self.ports[node]
        voters = [f"{number}@127.0.0.1:{port}" for number, (_, port) in enumerate(self.ports)]
        listener = f"PLAINTEXT://127.0.0.1:{client_port}"
        settings = {
            "NODE_ID": node,
            "PROCESS_ROLES": "broker,controller",
            "CONTROLLER_QUORUM_VOTERS": ",".join(voters),
            "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "LISTENERS": f"{listener},CONTROLLER://127.0.0.1:{controller_port}",
            "ADVERTISED_LISTENERS": listener,
            "DEFAULT_REPLICATION_FACTOR": len(self.ports),
            "MIN_INSYNC_REPLICAS": min(2, len(self.ports)),
            "LOG_DIRS": "/var/lib/kafka/data",
        }
        if self.syncs:
            settings["LOG_FLUSH_INTERVAL_MESSAGES"] = 1
        return [
            "--network=host",
            f"--volume={data}:/var/lib/kafka/data",
            "--env=CLUSTER_ID=cG93ZXItbG9zcy10ZXN0cw",
            *(f"--env=KAFKA_{name}={value}" for name, value in settings.items()),
            self.image,
        ]

    def publish(self, count: int) -> None:
        errors: list[object] = []
        producer = confluent_kafka.Producer({**self.config, "enable.idempotence": "true"})
        for _ in range(count):
            producer.produce(TOPIC, b"order", on_delivery=lambda error, _: errors.append(error))
        producer.flush(TIMEOUT_SECONDS)
        if errors != [None] * count:
            raise RuntimeError(f"not every message was confirmed: {errors}")

    def count_messages(self) -> int:
        partition = confluent_kafka.TopicPartition(TOPIC, 0)
        with closing(confluent_kafka.Consumer({**self.config, "group.id": "unused"})) as consumer:
            first, end = when_ready(lambda: consumer.get_watermark_offsets(partition, timeout=5))
        return int(end - first)


class Pulsar:
    def __init__(self, image: str, syncs: bool) -> None:
        self.image = image
        self.syncs = syncs
        self.port = free_port()

    def docker_arguments(self, _node: int, data: Path) -> list[str]:
        configure = "bin/apply-config-from-env.py conf/standalone.conf"
        return [
            f"--publish=127.0.0.1:{self.port}:6650",
            f"--volume={data}:/pulsar/data",
            "--env=PULSAR_MEM=-Xmx512m",
            "--env=PULSAR_PREFIX_advertisedAddress=127.0.0.1",
            *(["--env=PULSAR_PREFIX_journalSyncData=true"] if self.syncs else []),
            self.image,
            *("bash", "-c", f"{configure} && exec bin/pulsar standalone -nfw -nss"),
        ]

    def connect(self) -> closing[pulsar.Client]:
        quiet = pulsar.FileLogger(pulsar.LoggerLevel.Error, "/dev/null")
        return closing(pulsar.Client(f"pulsar://127.0.0.1:{self.port}", logger=quiet))

    def publish(self, count: int) -> None:
        with self.connect() as client:
            # The subscription retains the messages.
            when_ready(lambda: client.subscribe(TOPIC, "billing")).close()
            producer = client.create_producer(TOPIC)
            for _ in range(count):
                producer.send(b"order")

    def count_messages(self) -> int:
        with self.connect() as client:
            reader = client.create_reader(TOPIC, pulsar.MessageId.earliest)
            count = 0
            while reader.has_message_available():
                reader.read_next(10_000)
                count += 1
            return count


@contextmanager
def running(server: Kafka | Pulsar, disks: list[Path]) -> Iterator[list[str]]:
    """Start a container on each disk image, and yield their ids."""
    with ExitStack() as cleanup:
        containers = []
        for node, disk in enumerate(disks):
            mount_point = disk.with_suffix(".mount")
            mount_point.mkdir()
            run("mount", "-o", "loop", disk, mount_point)
            cleanup.callback(run, "umount", mount_point)
            data = mount_point / "data"
            data.mkdir(exist_ok=True)
            data.chmod(0o777)
            containers.append(run("docker", "create", *server.docker_arguments(node, data)))
            cleanup.callback(run, "docker", "rm", "--force", "--volumes", containers[-1])
        run("docker", "start", *containers)
        yield containers


def count_lost(server: Kafka | Pulsar, nodes: int) -> int:
    with tempfile.TemporaryDirectory() as folder:
        disks = [Path(folder, f"disk-{node}") for node in range(nodes)]
        copies = [Path(folder, f"copy-{node}") for node in range(nodes)]
        for disk in disks:
            run("mkfs.ext4", "-q", disk, "2G")
        with running(server, disks) as containers:
            server.publish(1)
            # The set-up must survive, or the server might not start again.
            run("sync", "--file-system", *(disk.with_suffix(".mount") for disk in disks))
            server.publish(MESSAGES)
            run("docker", "kill", *containers)
            for disk, copy in zip(disks, copies, strict=True):
                run("cp", "--sparse=always", disk, copy)
        with running(server, copies):
            # A further message shows that the server has recovered.
            server.publish(1)
            return MESSAGES + 2 - server.count_messages()


def main(broker: str, image: str, nodes: int) -> int:
    def count_lost_with(*, syncs: bool) -> int:
        server = Kafka(image, nodes, syncs) if broker == "kafka" else Pulsar(image, syncs)
        return count_lost(server, nodes)

    if count_lost_with(syncs=True) != 0:
        print("control: a server that syncs has a wrong number of messages")
        return 2
    print("control: a server that syncs loses no message")
    lost = count_lost_with(syncs=False)
    print(f"the default settings lose {lost} of {MESSAGES} confirmed messages")
    return int(lost > 0)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1], sys.argv[2], int(sys.argv[3])))
    except Exception:
        traceback.print_exc()
        sys.exit(2)
