"""Starts copies of a run's servers that clients reach without the proxy."""

import json
import socket
import subprocess
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any, TypeVar

from measure import HERE, read_json

T = TypeVar("T")


def output(*words: str, stdin: str = "") -> str:
    done = subprocess.run(words, input=stdin, text=True, capture_output=True)
    if done.returncode != 0:
        raise OSError(f"{words[0]} {words[1]}: {done.stderr}")
    return done.stdout.strip()


def docker(*words: str) -> str:
    return output("docker", *words)


def when_ready(attempt: Callable[[], T]) -> T:
    deadline = time.monotonic() + 120
    while True:
        try:
            return attempt()
        except (OSError, ValueError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def configuration(out: Path, server: str) -> Any:
    """The image, command and environment of a server of the run that is writing to `out`."""
    label = f"label=dev.ackproof.run={read_json(out / 'run.json')['id']}"
    containers = json.loads(docker("inspect", *docker("ps", "-q", "--filter", label).split()))
    variable = {"kafka": "KAFKA_NODE_ID=", "pulsar": "PULSAR_MEM=", "postgres": "POSTGRES_USER="}
    (found,) = (own["Config"] for own in containers
                if any(entry.startswith(variable[server]) for entry in own["Config"]["Env"]))
    return found


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def start(stack: ExitStack, config: Any, ports: dict[int, int], *variables: str) -> str:
    options = [f"--publish=127.0.0.1:{outer}:{inner}" for outer, inner in ports.items()]
    options += [f"--env={entry}" for entry in [*config["Env"], *variables]]
    container = docker("create", *options, config["Image"], *config["Cmd"])
    stack.callback(docker, "rm", "--force", "--volumes", container)
    docker("start", container)
    return container


class Postgres:
    """Has the consumer's tables, but no audit trigger."""

    def __init__(self, stack: ExitStack, config: Any) -> None:
        port = free_port()
        self.container = start(stack, config, {port: 5432}, "POSTGRES_PASSWORD=bench")
        self.owner_url = f"postgres://ackproof:bench@127.0.0.1:{port}/ackproof"
        self.url = f"postgres://ackproof_worker:bench@127.0.0.1:{port}/ackproof"
        when_ready(lambda: self.sql("SELECT 1"))
        for name in ("roles.sql", "consumer.sql"):
            self.sql((HERE.parents[2] / "fixtures/embedded/sql" / name).read_text())
        self.sql("ALTER ROLE ackproof_worker PASSWORD 'bench'")

    def sql(self, script: str) -> str:
        return output("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", self.owner_url, stdin=script)


class Kafka:
    def __init__(self, stack: ExitStack, config: Any, partitions: int) -> None:
        port = free_port()
        self.url, self.topic = f"127.0.0.1:{port}", "orders"
        listeners = f"LINK://{self.url},OBSERVER://127.0.0.1:9095,BROKER://localhost:9094"
        self.container = start(stack, config, {port: 9092},
                               f"KAFKA_ADVERTISED_LISTENERS={listeners}")
        # The tool waits for the broker.
        for topic in (self.topic, "verifiable"):
            self.tool(f"TopicCommand --create --topic {topic} --partitions {partitions}")

    def tool(self, command: str) -> str:
        java = "java -Xmx256m -cp '/opt/kafka/libs/*'"
        line = f"{java} org.apache.kafka.tools.{command} --bootstrap-server 127.0.0.1:9095"
        # Printing through the engine would slow the tool down.
        script = f"timeout 300 {line} >/tmp/tool.out && cat /tmp/tool.out"
        return docker("exec", self.container, "sh", "-c", script)


class Pulsar:
    def __init__(self, stack: ExitStack, config: Any, partitions: int) -> None:
        port, admin = free_port(), free_port()
        self.url, self.topic = f"pulsar://127.0.0.1:{port}", "public/default/orders"
        self.container = start(stack, config, {port: port, admin: 8080},
                               f"PULSAR_PREFIX_brokerServicePort={port}")
        create = urllib.request.Request(
            f"http://127.0.0.1:{admin}/admin/v2/persistent/{self.topic}/partitions",
            str(partitions).encode(), {"content-type": "application/json"}, method="PUT")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        when_ready(lambda: opener.open(create, timeout=30)).close()
