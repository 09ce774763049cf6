"""Applies five mutation operators to every I/O call in a program's function `handle`.

An operator changes the tree in place, and returns False if it does not apply to the call.
"""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass

CLIENTS = {"db", "consumer", "producer", "api"}
# A Pulsar ACK has no error to swallow, and no result to wait for.
METHODS_WITHOUT_RESULT = {"acknowledge"}
SQL_GUARD = "ON CONFLICT DO NOTHING"


@dataclass
class Site:
    """A statement that is an I/O call, or that assigns the result of one."""

    statement: ast.Expr | ast.Assign
    call: ast.Call
    client: str
    method: str
    block: list[ast.stmt]
    # The `if` without `else` that directly contains the statement, and the block of that `if`.
    guard: tuple[ast.If, list[ast.stmt]] | None

    @property
    def index(self) -> int:
        return self.block.index(self.statement)

    @property
    def label(self) -> str:
        if self.method != "execute":
            return self.method.replace("_", "-")
        sql = ast.literal_eval(self.call.args[0])
        table = re.findall(r"(?:INTO|FROM|UPDATE) (\w+)", sql)[0]
        return f"{sql.split()[0].lower()}-{table}"

    def commits(self, other: "Site") -> bool:
        return self.method == "commit" and self.client == other.client


def find_sites(
    block: list[ast.stmt], guard: tuple[ast.If, list[ast.stmt]] | None = None
) -> Iterator[Site]:
    for statement in block:
        match statement:
            case ast.If() | ast.For():
                if isinstance(statement, ast.If) and not statement.orelse:
                    yield from find_sites(statement.body, (statement, block))
                else:
                    yield from find_sites(statement.body)
                    yield from find_sites(statement.orelse)
            case ast.Expr() | ast.Assign():
                match statement.value:
                    case ast.Call(ast.Attribute(ast.Name(client), method)) as call:
                        if client in CLIENTS:
                            yield Site(statement, call, client, method, block, guard)
            case _:
                # Its calls would otherwise be left out silently.
                raise ValueError(f"cannot mutate `{ast.unparse(statement)}`")


def swap(site: Site, later_sites: list[Site]) -> bool:
    """Leaves out a call whose result is needed, and a write that would never be committed."""
    if not later_sites or isinstance(site.statement, ast.Assign):
        return False
    following = later_sites[0]
    if following.block is not site.block or following.commits(site):
        return False
    first, second = site.index, following.index
    site.block[first], site.block[second] = following.statement, site.statement
    return True


def swallow(site: Site, _later_sites: list[Site]) -> bool:
    """A query that fails seems to have returned no rows."""
    if site.method in METHODS_WITHOUT_RESULT:
        return False
    fallback = "pass"
    if isinstance(site.statement, ast.Assign):
        fallback = f"{ast.unparse(site.statement.targets[0])} = []"
    handler = ast.ExceptHandler(ast.Name("Exception"), None, ast.parse(fallback).body)
    site.block[site.index] = ast.Try([site.statement], [handler], [], [])
    return True


def do_not_wait(site: Site, _later_sites: list[Site]) -> bool:
    if site.method in METHODS_WITHOUT_RESULT or isinstance(site.statement, ast.Assign):
        return False
    site.call.args.insert(0, site.call.func)
    site.call.func = ast.Attribute(ast.Name(site.client), "submit")
    return True


def split(site: Site, later_sites: list[Site]) -> bool:
    """Commits after the call, if its transaction has further calls."""
    is_in_transaction = any(later.commits(site) for later in later_sites)
    if not is_in_transaction or later_sites[0].commits(site):
        return False
    [commit] = ast.parse(f"{site.client}.commit()").body
    site.block.insert(site.index + 1, commit)
    return True


def drop_guard(site: Site, _later_sites: list[Site]) -> bool:
    """The guard is a condition around the call, a conflict clause or an idempotency key."""
    if site.guard:
        conditional, outer_block = site.guard

        def guarded(statements: list[ast.stmt]) -> list[ast.stmt]:
            return [ast.If(conditional.test, statements, [])] if statements else []

        before = guarded(site.block[: site.index])
        after = guarded(site.block[site.index + 1 :])
        position = outer_block.index(conditional)
        outer_block[position : position + 1] = [*before, site.statement, *after]
        return True
    match site.call.args:
        case [ast.Constant(str(sql)), *_] if SQL_GUARD in sql:
            site.call.args[0] = ast.Constant(sql.replace(SQL_GUARD, ""))
            return True
    for keyword in site.call.keywords:
        if keyword.arg == "idempotency_key":
            site.call.keywords.remove(keyword)
            return True
    return False


OPERATORS = {
    "swap": swap,
    "swallow": swallow,
    "no-wait": do_not_wait,
    "split": split,
    "no-guard": drop_guard,
}


def handler_sites(tree: ast.Module) -> list[Site]:
    functions = {node.name: node for node in tree.body if isinstance(node, ast.FunctionDef)}
    return list(find_sites(functions["handle"].body))


def mutate(source: str) -> Iterator[tuple[str, str]]:
    """Yields the name, as CALL/OPERATOR, and the source of each mutant."""
    for index, original_site in enumerate(handler_sites(ast.parse(source))):
        for name, operator in OPERATORS.items():
            tree = ast.parse(source)
            site, *later_sites = handler_sites(tree)[index:]
            if operator(site, later_sites):
                yield f"{original_site.label}/{name}", ast.unparse(tree) + "\n"
