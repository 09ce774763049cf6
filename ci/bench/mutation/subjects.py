"""Lists the correct services, their options for `ackproof try`, and their mutants."""

import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from operators import Group, mutate

HERE = Path(__file__).resolve().parent
SERVICES = HERE / "services"
FAULT_FIXTURES = HERE.parents[2] / "fixtures/services/faults"

MESSAGE = '{"id":"{event}","customer":"{key}","cents":{amount}}'
POISON = MESSAGE.replace("{amount}", "-1")
SCHEMA = "--schema schema.sql"
RACE_SCHEMA = "--schema races.sql"
OUTPUT = "--output {topic}-out --env OUTPUT={output}"
HTTP = "--http api --env API_URL={http:api}"
LOOP_RISKS = ("idle-exit", "read-uncommitted", "start-latest", "leader-ack")
LOOPS_AND_SETTINGS = (Group.LOOP, Group.RETRY, Group.SETTING)
# In causes.tsv: none of ackproof's causes clearly fits the mutant.
NO_EXPECTED_CAUSE = "none"


@dataclass(frozen=True)
class Design:
    name: str
    broker: str
    # The file of each role.
    programs: dict[str, str]
    options: str
    # The risks that the design rules out, besides the two that every service here does.
    denied_risks: tuple[str, ...] = ()
    groups: tuple[Group, ...] = (Group.HANDLER,)
    message: str = MESSAGE
    # A file that takes the place of the message.
    samples: str | None = None
    # For a program in FAULT_FIXTURES, the case whose fixed mode is mutated.
    case: str | None = None

    @property
    def folder(self) -> Path:
        return FAULT_FIXTURES if self.case else SERVICES

    def command(self) -> list[str]:
        program = self.programs["consumer"]
        return [program, self.case, "fixed"] if self.case else [program]

    def arguments(self) -> list[str]:
        risks = ",".join(["tombstone", "malformed", *self.denied_risks])
        workload = ("--samples", self.samples) if self.samples else ("--message", self.message)
        return [
            *("--broker", self.broker, *workload, "--deny", risks),
            # Most of these services validate too little to get past every bad field.
            *("--allow", "bad-field"),
            *shlex.split(self.options),
            *("--", "python3", *self.command()),
        ]


def race_design(name: str, broker: str, options: str = "") -> Design:
    return Design(
        f"race-{name}",
        broker,
        {"consumer": f"{name}.py"},
        f"{RACE_SCHEMA} {options}",
        groups=(Group.RACE,),
        samples=f"{name}.jsonl",
    )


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
    Design("http", "kafka", {"consumer": "charges.py"}, HTTP, ("no-timeout",)),
    Design("bulk", "kafka", {"consumer": "bulk.py"}, SCHEMA, LOOP_RISKS, LOOPS_AND_SETTINGS),
    Design(
        "receipts",
        "kafka",
        {"consumer": "receipts.py"},
        f"{HTTP} {OUTPUT}",
        LOOP_RISKS,
        LOOPS_AND_SETTINGS,
    ),
    Design("buffer", "pulsar", {"consumer": "buffer.py"}, SCHEMA, LOOP_RISKS, LOOPS_AND_SETTINGS),
    race_design("wallets", "kafka"),
    race_design("clinic", "pulsar"),
    race_design("shipping", "kafka", "--topic {topic},{topic}-payments"),
    Design(
        "race-seats",
        "pulsar",
        {"consumer": "races.py"},
        RACE_SCHEMA,
        groups=(Group.RACE,),
        message='{"id":"{event}","customer":"{key}","concert":1}',
        case="last-seat",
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
    # For a harmful mutant, the causes that lead to its mistake. Empty if none is expected.
    right_causes: frozenset[str] = frozenset()
    # None for an original.
    group: Group | None = None


def read_labels(file: str) -> list[list[str]]:
    lines = (HERE / file).read_text().splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


def harmless_names() -> set[str]:
    return {name for name, _argument in read_labels("harmless.tsv")}


def labelled_causes() -> dict[str, frozenset[str]]:
    rows = read_labels("causes.tsv")
    return {
        name: frozenset(causes.split(","))
        for name, causes, _argument in rows
        if causes != NO_EXPECTED_CAUSE
    }


def mutations(design: Design) -> Iterator[tuple[str, Group, dict[str, str]]]:
    """Yields each mutant's name, group and changed files."""
    for role, file in design.programs.items():
        original = (design.folder / file).read_text()
        for group in design.groups:
            for mutation, source in mutate(original, group):
                if design.case and not mutation.startswith(f"{design.case}/"):
                    continue
                yield f"{design.name}/{role}/{mutation}", group, {file: source}


def all_subjects() -> Iterator[Subject]:
    """The originals come first, because a mutant's result counts only if its original passes."""
    harmless = harmless_names()
    causes = labelled_causes()
    for design in DESIGNS:
        yield Subject(f"{design.name}/original", Kind.ORIGINAL, design, {})
    for design in DESIGNS:
        for name, group, changed_files in mutations(design):
            kind = Kind.HARMLESS if name in harmless else Kind.HARMFUL
            right_causes = causes.get(name, frozenset())
            yield Subject(name, kind, design, changed_files, right_causes, group)


def halves() -> dict[str, set[str]]:
    """Divides the harmful mutants into those that `try --quick` was chosen on, and the others."""
    chosen_on = {name for (name,) in read_labels("tuning-half.tsv")}
    names = {subject.name for subject in all_subjects() if subject.kind is Kind.HARMFUL}
    return {"tuning": names & chosen_on, "held-out": names - chosen_on}
