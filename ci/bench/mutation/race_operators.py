"""Removes or weakens a lock, or splits an atomic update, in one function of a program."""

import ast
import re
from collections.abc import Callable, Iterator
from functools import partial

from syntax import find_all, find_calls, find_function, parse_statements, replace

# An UPDATE that computes a column from its old value, in the row that one key selects.
ATOMIC_UPDATE = re.compile(
    r"UPDATE (?P<table>\w+) SET (?P<column>\w+) = (?P<value>(?P=column) \S \S+)"
    r" WHERE (?P<key>\w+ = \S+)(?P<condition> AND .+?)?(?P<returning> RETURNING \w+)?"
)


def rewrite_sql(pattern: str, replacement: str, function: ast.FunctionDef) -> bool:
    for constant in find_all(function, ast.Constant):
        if isinstance(constant.value, str) and re.search(pattern, constant.value):
            constant.value = re.sub(pattern, replacement, constant.value)
            return True
    return False


def sql_statements(function: ast.FunctionDef) -> Iterator[tuple[ast.stmt, ast.Call, str]]:
    """Yields each statement that executes literal SQL, with its call and the SQL on one line."""
    for statement in ast.walk(function):
        if isinstance(statement, ast.Expr | ast.Assign):
            for call in find_calls(statement, "execute"):
                match call.args:
                    case [ast.Constant(str(sql)), _parameters]:
                        yield statement, call, " ".join(sql.split())


def remove_statement(prefix: str, function: ast.FunctionDef) -> bool:
    for statement, _call, sql in sql_statements(function):
        if sql.startswith(prefix):
            replace(function, statement)
            return True
    return False


def split_update(function: ast.FunctionDef) -> bool:
    """Reads the new value, and then writes it."""
    for statement, call, sql in sql_statements(function):
        if update := ATOMIC_UPDATE.fullmatch(sql):
            read = r"SELECT \g<value> AS new_value FROM \g<table> WHERE \g<key>\g<condition>"
            write = r"UPDATE \g<table> SET \g<column> = %(new_value)s WHERE \g<key>\g<returning>"
            read_first(function, statement, call, update.expand(read), update.expand(write))
            return True
    return False


def split_condition(function: ast.FunctionDef) -> bool:
    """Tests an update's condition in a query. The arithmetic stays atomic."""
    for statement, call, sql in sql_statements(function):
        update = ATOMIC_UPDATE.fullmatch(sql)
        if update and update["condition"]:
            read = update.expand(r"SELECT \g<column> FROM \g<table> WHERE \g<key>\g<condition>")
            read_first(function, statement, call, read, sql.replace(update["condition"], ""))
            return True
    return False


def read_first(
    function: ast.FunctionDef, statement: ast.stmt, call: ast.Call, read: str, write: str
) -> None:
    """Makes the call execute `write` once for each row that `read` returns."""
    execute = ast.unparse(call.func)
    parameters = ast.unparse(call.args[1])
    query = f"found = [{parameters} | row for row in {execute}({read!r}, {parameters})]"
    call.args = [ast.Constant(write), ast.Starred(ast.Name("found"))]
    replace(function, statement, *parse_statements(query), statement)


# Each changes the function in place, and returns False if it does not apply.
OPERATORS: dict[str, Callable[[ast.FunctionDef], bool]] = {
    "no-row-lock": partial(rewrite_sql, r" FOR UPDATE$", ""),
    "no-advisory-lock": partial(remove_statement, "SELECT pg_advisory_xact_lock"),
    "no-table-lock": partial(remove_statement, "LOCK TABLE"),
    "no-version-check": partial(rewrite_sql, r" AND version = %\(version\)s", ""),
    "repeatable-read": partial(rewrite_sql, r"LEVEL SERIALIZABLE", "LEVEL REPEATABLE READ"),
    "read-committed": partial(remove_statement, "SET TRANSACTION ISOLATION LEVEL"),
    "split-update": split_update,
    "split-condition": split_condition,
}


def mutate(source: str) -> Iterator[tuple[str, str]]:
    """Yields the name, as FUNCTION/OPERATOR, and the source."""
    functions = [node.name for node in ast.parse(source).body if isinstance(node, ast.FunctionDef)]
    for function in functions:
        for name, operator in OPERATORS.items():
            tree = ast.parse(source)
            if operator(find_function(tree, function)):
                yield f"{function.replace('_', '-')}/{name}", ast.unparse(tree) + "\n"
