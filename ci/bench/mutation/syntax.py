"""Finds and replaces nodes of a syntax tree, for the operators on loops and settings."""

import ast
from collections.abc import Callable
from typing import TypeVar

Node = TypeVar("Node", bound=ast.AST)
# Changes the tree in place, and returns False if it does not apply to the program.
Operator = Callable[[ast.Module], bool]


def find_all(root: ast.AST, kind: type[Node]) -> list[Node]:
    return [node for node in ast.walk(root) if isinstance(node, kind)]


def find_function(tree: ast.Module, name: str) -> ast.FunctionDef:
    [function] = [node for node in find_all(tree, ast.FunctionDef) if node.name == name]
    return function


def find_calls(root: ast.AST, method: str) -> list[ast.Call]:
    calls = find_all(root, ast.Call)
    return [call for call in calls if ast.unparse(call.func).split(".")[-1] == method]


def find_call_statement(block: list[ast.stmt], method: str) -> ast.stmt | None:
    """The block's first statement that only calls the method."""
    for statement in block:
        if isinstance(statement, ast.Expr) and statement.value in find_calls(statement, method):
            return statement
    return None


def parse_expression(source: str) -> ast.expr:
    return ast.parse(source, mode="eval").body


def parse_statements(source: str) -> list[ast.stmt]:
    return ast.parse(source).body


def replace(root: ast.AST, old: ast.stmt, *new: ast.stmt) -> None:
    for parent in ast.walk(root):
        for _field, block in ast.iter_fields(parent):
            if isinstance(block, list) and old in block:
                position = block.index(old)
                block[position : position + 1] = new
                return
    raise ValueError(f"cannot find `{ast.unparse(old)}`")
