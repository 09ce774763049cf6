"""Generates a program's mutants, with the operators of each group."""

import ast
from collections.abc import Iterator
from enum import Enum

import handler_operators
import loop_operators
import race_operators
import retry_operators
import setting_operators


class Group(Enum):
    HANDLER = "handler"
    LOOP = "loop"
    RETRY = "retry"
    SETTING = "setting"
    RACE = "race"


# Each of these gives at most one mutant of a program, so its name needs no call.
PROGRAM_OPERATORS = {
    Group.LOOP: loop_operators.OPERATORS,
    Group.RETRY: retry_operators.OPERATORS,
    Group.SETTING: setting_operators.OPERATORS,
}


def mutate(source: str, group: Group) -> Iterator[tuple[str, str]]:
    """Yields the name, as GROUP/OPERATOR, CALL/OPERATOR or FUNCTION/OPERATOR, and the source."""
    if group is Group.HANDLER:
        yield from handler_operators.mutate(source)
        return
    if group is Group.RACE:
        yield from race_operators.mutate(source)
        return
    for name, operator in PROGRAM_OPERATORS[group].items():
        tree = ast.parse(source)
        if operator(tree):
            yield f"{group.value}/{name}", ast.unparse(tree) + "\n"
