"""Mutates the loop of a program's function `write_with_retries`."""

import ast
from dataclasses import dataclass

from syntax import (
    Operator,
    find_all,
    find_call_statement,
    find_function,
    parse_expression,
    parse_statements,
    replace,
)

ATTEMPT_LIMIT = 3
DEADLINE_SECONDS = 30


@dataclass
class RetryLoop:
    function: ast.FunctionDef
    attempts: ast.For | ast.While
    attempt: ast.Try
    handler: ast.ExceptHandler


def find_retry_loop(tree: ast.Module) -> RetryLoop:
    function = find_function(tree, "write_with_retries")
    [attempts] = [node for node in function.body if isinstance(node, (ast.For, ast.While))]
    [attempt] = find_all(attempts, ast.Try)
    [handler] = attempt.handlers
    return RetryLoop(function, attempts, attempt, handler)


def fall_through(tree: ast.Module) -> bool:
    """Returns normally when the attempts are exhausted."""
    loop = find_retry_loop(tree)
    raises_after_loop = [node for node in loop.function.body if isinstance(node, ast.Raise)]
    raises = find_all(loop.handler, ast.Raise) + raises_after_loop
    for statement in raises:
        replace(tree, statement, ast.Return())
    return bool(raises)


def miss_last_attempt(tree: ast.Module) -> bool:
    """An off-by-one error in the test for the last attempt."""
    for comparison in find_all(find_retry_loop(tree).handler, ast.Compare):
        if isinstance(comparison.ops[0], (ast.Eq, ast.GtE)):
            comparison.ops[0] = ast.Gt()
            return True
    return False


def limit_attempts(tree: ast.Module) -> bool:
    loop = find_retry_loop(tree)
    if not isinstance(loop.attempts, ast.While):
        return False
    [bounded] = find_all(ast.parse(f"for _ in range({ATTEMPT_LIMIT}): pass"), ast.For)
    bounded.body = loop.attempts.body
    replace(tree, loop.attempts, bounded)
    return True


def limit_time(tree: ast.Module) -> bool:
    loop = find_retry_loop(tree)
    if not isinstance(loop.attempts, ast.While):
        return False
    [deadline] = parse_statements(f"deadline = time.monotonic() + {DEADLINE_SECONDS}")
    loop.attempts.test = parse_expression("time.monotonic() < deadline")
    replace(tree, loop.attempts, deadline, loop.attempts)
    return True


def catch_everything(tree: ast.Module) -> bool:
    find_retry_loop(tree).handler.type = ast.Name("Exception")
    return True


def accept_permanent_error(tree: ast.Module) -> bool:
    """An attempt returns where it would raise an error that is not retried."""
    loop = find_retry_loop(tree)
    retried = ast.unparse(loop.handler.type or ast.Name("BaseException"))
    raises = [node for statement in loop.attempt.body for node in find_all(statement, ast.Raise)]
    permanent = [node for node in raises if not ast.unparse(node).startswith(f"raise {retried}")]
    for statement in permanent:
        replace(tree, statement, ast.Return())
    return bool(permanent)


def skip_reset(tree: ast.Module) -> bool:
    handler = find_retry_loop(tree).handler
    reset = find_call_statement(handler.body, "reset")
    if reset is None:
        return False
    handler.body.remove(reset)
    return True


def generate_key_in_each_attempt(tree: ast.Module) -> bool:
    for keyword in find_all(find_retry_loop(tree).attempt, ast.keyword):
        if keyword.arg == "idempotency_key":
            keyword.value = parse_expression("str(uuid.uuid4())")
            # The docstring stays first.
            tree.body[1:1] = parse_statements("import uuid")
            return True
    return False


OPERATORS: dict[str, Operator] = {
    "fall-through": fall_through,
    "miss-last-attempt": miss_last_attempt,
    "attempt-limit": limit_attempts,
    "deadline": limit_time,
    "catch-all": catch_everything,
    "accept-permanent": accept_permanent_error,
    "no-reset": skip_reset,
    "new-key": generate_key_in_each_attempt,
}
