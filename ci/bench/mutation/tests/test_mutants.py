"""Checks the generated mutants and their labels, without ackproof or a server."""

import ast
import re
import threading
import unittest

import handler_operators
import race_operators
from operators import PROGRAM_OPERATORS, Group, mutate
from services.runtime import Client, request
from subjects import HERE, SERVICES, Kind, Subject, all_subjects, harmless_names, read_labels
from tests.fakes import Servers

SUBJECTS = list(all_subjects())
MUTANTS = [subject for subject in SUBJECTS if subject.kind is not Kind.ORIGINAL]
ORIGINALS = {subject.design.name: subject for subject in SUBJECTS if subject not in MUTANTS}
# test_loop_mutants.py and check-races run the others.
HANDLER_SUBJECTS = [subject for subject in SUBJECTS if Group.HANDLER in subject.design.groups]


def cause_kinds() -> set[str]:
    """The variants of `CauseKind`, as report.json spells them."""
    source = (HERE.parents[2] / "src/verdict/diagnosis/cause.rs").read_text()
    [body] = re.findall(r"enum CauseKind \{(.*?)\n\}", source, re.DOTALL)
    variants = re.findall(r"^ +(\w+),$", body, re.MULTILINE)
    return {re.sub(r"\B([A-Z])", r"_\1", variant).lower() for variant in variants}


def is_harmed_by_a_fault(subject: Subject) -> bool:
    fault_free = Servers()
    expected = fault_free.final_state(subject)
    for number in range(1, fault_free.requests + 1):
        for servers in (Servers(error_at=number), Servers(kill_at=number)):
            if servers.final_state(subject) != expected:
                return True
    # Kafka transactions do not promise to filter a duplicate in their input.
    deduplicates = subject.design.name != "transactions"
    return deduplicates and Servers(has_duplicate=True).final_state(subject) != expected


class MutantsTest(unittest.TestCase):
    def test_there_are_enough_mutants_of_every_operator(self) -> None:
        self.assertGreaterEqual(len(MUTANTS), 100)
        operators = set(handler_operators.OPERATORS).union(*PROGRAM_OPERATORS.values())
        operators.update(race_operators.OPERATORS)
        self.assertEqual({mutant.name.split("/")[-1] for mutant in MUTANTS}, operators)

    def test_names_are_unique_and_include_the_harmless_ones(self) -> None:
        names = {mutant.name for mutant in MUTANTS}
        self.assertEqual(len(names), len(MUTANTS))
        self.assertLessEqual(harmless_names(), names)

    def test_exactly_the_harmful_mutants_have_one_row_of_causes(self) -> None:
        harmful = [mutant.name for mutant in MUTANTS if mutant.kind is Kind.HARMFUL]
        self.assertCountEqual([name for name, *_ in read_labels("causes.tsv")], harmful)

    def test_each_cause_is_a_kind_or_a_risk_that_the_design_denies(self) -> None:
        kinds = cause_kinds()
        for mutant in MUTANTS:
            risks = {f"risk:{risk.replace('-', '_')}" for risk in mutant.design.denied_risks}
            with self.subTest(mutant.name):
                self.assertLessEqual(mutant.right_causes, kinds | risks)

    def test_each_mutant_differs_from_all_other_programs(self) -> None:
        sources = [file.read_text() for file in SERVICES.glob("*.py")]
        sources += [source for mutant in MUTANTS for source in mutant.changed_files.values()]
        self.assertEqual(len({ast.dump(ast.parse(source)) for source in sources}), len(sources))

    def test_an_unsupported_statement_is_refused(self) -> None:
        with self.assertRaisesRegex(ValueError, "cannot mutate"):
            list(mutate("def handle():\n    while True: db.commit()", Group.HANDLER))
        with self.assertRaisesRegex(ValueError, "cannot mutate"):
            list(mutate("def receive():\n  while True:\n    for item in poll(): pass", Group.LOOP))

    def test_without_faults_a_mutant_works_like_its_original(self) -> None:
        for subject in HANDLER_SUBJECTS:
            with self.subTest(subject.name):
                expected = Servers().final_state(ORIGINALS[subject.design.name])
                self.assertIsNotNone(expected)
                self.assertEqual(Servers().final_state(subject), expected)

    def test_a_fault_harms_exactly_the_harmful_mutants(self) -> None:
        for subject in HANDLER_SUBJECTS:
            with self.subTest(subject.name):
                self.assertEqual(is_harmed_by_a_fault(subject), subject.kind is Kind.HARMFUL)

    def test_a_submitted_request_blocks_only_later_requests(self) -> None:
        sent = []
        response = threading.Event()

        class Recorder(Client):
            @request
            def send(self, name: str) -> None:
                response.wait(10)
                sent.append(name)

        client = Recorder()
        client.submit(client.send, "first")
        self.assertEqual(sent, [])
        response.set()
        client.send("second")
        self.assertEqual(sent, ["first", "second"])
