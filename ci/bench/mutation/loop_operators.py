"""Mutates the loop of a program's function `receive`, and the offsets that it commits."""

import ast
from dataclasses import dataclass
from functools import partial

from syntax import (
    Operator,
    find_all,
    find_call_statement,
    find_calls,
    find_function,
    parse_expression,
    parse_statements,
    replace,
)


@dataclass
class ReceiveLoop:
    # Starts with the statement that assigns a poll's messages to the variable `batch`.
    polls: ast.While
    batch: str
    # Iterates over that variable.
    messages: ast.For


def find_receive_loop(tree: ast.Module) -> ReceiveLoop:
    [polls] = find_all(find_function(tree, "receive"), ast.While)
    [messages] = find_all(polls, ast.For)
    match polls.body[0], messages.iter:
        case ast.Assign([ast.Name(batch)]), ast.Name(iterated) if iterated == batch:
            return ReceiveLoop(polls, batch, messages)
    raise ValueError(f"cannot mutate the loop that starts with `{ast.unparse(polls.body[0])}`")


def slice_batch(bounds: str, tree: ast.Module) -> bool:
    loop = find_receive_loop(tree)
    loop.messages.iter = parse_expression(f"{loop.batch}[{bounds}]")
    return True


def break_at_skipped_message(tree: ast.Module) -> bool:
    skips = find_all(find_receive_loop(tree).messages, ast.Continue)
    for skip in skips:
        replace(tree, skip, ast.Break())
    return bool(skips)


def stop_when_idle(tree: ast.Module) -> bool:
    loop = find_receive_loop(tree)
    loop.polls.body[1:1] = parse_statements(f"if not {loop.batch}: break")
    return True


def acknowledge_first(tree: ast.Module) -> bool:
    loop = find_receive_loop(tree)
    acknowledgment = find_call_statement(loop.polls.body, "acknowledge")
    if acknowledgment is None:
        return False
    loop.polls.body.remove(acknowledgment)
    replace(tree, loop.messages, acknowledgment, loop.messages)
    return True


def expect_consecutive_offsets(tree: ast.Module) -> bool:
    """Adds a filter for redeliveries that takes any unexpected offset for one."""
    is_kafka = bool(find_calls(tree, "consume"))
    if not is_kafka:
        return False
    loop = find_receive_loop(tree)
    record = ast.unparse(loop.messages.target)
    offset = f"{record}.offset()"
    partition = f"{record}.partition()"
    loop.messages.body[:0] = parse_statements(
        f"if {offset} != expected_offsets.get({partition}, {offset}): continue\n"
        f"expected_offsets[{partition}] = {offset} + 1"
    )
    replace(tree, loop.polls, *parse_statements("expected_offsets = {}"), loop.polls)
    return True


def shift_committed_offset(shift: int, tree: ast.Module) -> bool:
    for addition in find_all(tree, ast.BinOp):
        if ast.unparse(addition).endswith(".offset() + 1"):
            addition.right = ast.Constant(1 + shift)
            return True
    return False


def clear_buffer_at_each_poll(tree: ast.Module) -> bool:
    loop = find_receive_loop(tree)
    clearing = find_call_statement(loop.polls.body, "clear")
    if clearing is None:
        return False
    loop.polls.body.remove(clearing)
    loop.polls.body.insert(0, clearing)
    return True


OPERATORS: dict[str, Operator] = {
    "first-only": partial(slice_batch, ":1"),
    "cap": partial(slice_batch, ":POLL_SIZE // 2"),
    "break": break_at_skipped_message,
    "stop-when-idle": stop_when_idle,
    "ack-first": acknowledge_first,
    "consecutive-offsets": expect_consecutive_offsets,
    "offset-ahead": partial(shift_committed_offset, 1),
    "offset-behind": partial(shift_committed_offset, -1),
    "clear-early": clear_buffer_at_each_poll,
}
