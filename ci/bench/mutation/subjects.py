"""Lists the correct services, their options for `ackproof try`, and their mutants."""

import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from operators import mutate

HERE = Path(__file__).resolve().parent
SERVICES = HERE / "services"

MESSAGE = '{"id":"{event}","customer":"{key}","cents":{amount}}'
POISON = MESSAGE.replace("{amount}", "-1")
SCHEMA = "--schema schema.sql"
OUTPUT = "--output {topic}-out --env OUTPUT={output}"


@dataclass(frozen=True)
class Design:
    name: str
    broker: str
    # The file of each role.
    programs: dict[str, str]
    options: str
    # The risks that the design rules out, besides the two that every service here does.
    denied_risks: tuple[str, ...] = ()

    def arguments(self) -> list[str]:
        risks = ",".join(["tombstone", "malformed", *self.denied_risks])
        return [
            *("--broker", self.broker, "--message", MESSAGE, "--deny", risks),
            *shlex.split(self.options),
            *("--", "python3", self.programs["consumer"]),
        ]


DESIGNS = [
    Design("inbox", "pulsar", {"consumer": "inbox.py"}, SCHEMA),
    Design("batch", "kafka", {"consumer": "batch.py"}, SCHEMA),
    Design(
        "outbox",
        "kafka",
        {"consumer": "outbox.py", "relay": "relay.py"},
        f"{SCHEMA} {OUTPUT} --relay 'python3 relay.py'",
        ("reordering", "output-copies"),
    ),
    Design(
        "transactions",
        "kafka",
        {"consumer": "transactions.py"},
        OUTPUT + " --env TRANSACTIONAL_ID={group}-{worker}",
        ("reordering", "output-copies"),
    ),
    Design(
        "dlq",
        "pulsar",
        {"consumer": "dlq.py", "redriver": "redriver.py"},
        f"{SCHEMA} --dlq {{topic}}-dlq --poison '{POISON}' --redrive 'python3 redriver.py'",
    ),
    Design(
        "http",
        "kafka",
        {"consumer": "charges.py"},
        "--http api --env API_URL={http:api}",
        ("no-timeout",),
    ),
]


class Kind(Enum):
    ORIGINAL = "original"
    HARMLESS = "harmless"
    HARMFUL = "harmful"


@dataclass(frozen=True)
class Subject:
    name: str
    kind: Kind
    design: Design
    # The source of each file that differs from the original.
    changed_files: dict[str, str]
    # For a harmful mutant, the causes that lead to its mistake.
    right_causes: frozenset[str] = frozenset()


def read_labels(file: str) -> list[list[str]]:
    lines = (HERE / file).read_text().splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


def harmless_names() -> set[str]:
    return {name for name, _argument in read_labels("harmless.tsv")}


def labelled_causes() -> dict[str, frozenset[str]]:
    rows = read_labels("causes.tsv")
    return {name: frozenset(causes.split(",")) for name, causes, _argument in rows}


def all_subjects() -> Iterator[Subject]:
    """The originals come first, because a mutant's result counts only if its original passes."""
    harmless = harmless_names()
    causes = labelled_causes()
    for design in DESIGNS:
        yield Subject(f"{design.name}/original", Kind.ORIGINAL, design, {})
    for design in DESIGNS:
        for role, file in design.programs.items():
            for mutation, source in mutate((SERVICES / file).read_text()):
                name = f"{design.name}/{role}/{mutation}"
                kind = Kind.HARMLESS if name in harmless else Kind.HARMFUL
                yield Subject(name, kind, design, {file: source}, causes.get(name, frozenset()))
