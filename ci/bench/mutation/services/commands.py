"""The inbox and the dispatch of the services whose events share rows. This file is not mutated."""

import json
from collections.abc import Callable

from postgres_client import Database
from runtime import Message, Row, retry

# A longer text or a larger amount may not fit its column, so its write would fail for ever.
MAX_TEXT_LENGTH = 200
MAX_AMOUNT = 1_000_000

db = Database()


def parse_command(value: bytes) -> Row:
    """Empty for a tombstone or an invalid value."""
    try:
        command: Row = json.loads(value)
        texts = [command[name] for name in ("id", "type", "user", "item")]
        amount = command["amount"]
    except (ValueError, KeyError, TypeError):
        return {}
    are_texts_valid = all(isinstance(text, str) and len(text) <= MAX_TEXT_LENGTH for text in texts)
    is_amount_valid = type(amount) is int and 0 < amount <= MAX_AMOUNT
    return command if are_texts_valid and is_amount_valid else {}


def claim(command: Row) -> bool:
    """Returns False for a duplicate."""
    insert = "INSERT INTO commands VALUES (%(id)s, %(item)s) ON CONFLICT DO NOTHING RETURNING id"
    return bool(db.execute(insert, command))


def refuse(command: Row) -> None:
    db.execute("UPDATE commands SET refused = true WHERE id = %(id)s", command)


def dispatch(message: Message, *handlers: Callable[[Row], None]) -> None:
    """Calls the handler that has the name of the command's type, until it succeeds."""
    command = parse_command(message.value)
    for handler in handlers:
        if handler.__name__ == command.get("type"):
            retry(handler, command, db.reset)
