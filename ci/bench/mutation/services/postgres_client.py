"""A PostgreSQL client that reconnects between transactions."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg
from psycopg.rows import dict_row
from runtime import Client, RetriableError, Row, request


class Database(Client):
    def __init__(self, autocommit: bool = False) -> None:
        super().__init__()
        self.autocommit = autocommit
        self.connection: psycopg.Connection[Row] | None = None

    @contextmanager
    def connected(self) -> Iterator[psycopg.Connection[Row]]:
        try:
            # A transaction must not continue on a new connection, so it needs `reset` first.
            if self.connection is None or (self.autocommit and self.connection.closed):
                self.connection = psycopg.connect(
                    os.environ["DATABASE_URL"], autocommit=self.autocommit, row_factory=dict_row
                )
            yield self.connection
        except psycopg.Error as error:
            raise RetriableError(error) from error

    @request
    def execute(self, statement: str, *parameter_sets: Row) -> list[Row]:
        """Runs the statement once for each set of parameters, and returns all resulting rows."""
        rows = []
        with self.connected() as connection:
            for parameters in parameter_sets:
                cursor = connection.execute(statement, parameters)
                if cursor.description:
                    rows.extend(cursor.fetchall())
        return rows

    @request
    def commit(self) -> None:
        with self.connected() as connection:
            connection.commit()

    @request
    def reset(self) -> None:
        """Closes the connection, which rolls its transaction back."""
        if self.connection is not None:
            self.connection.close()
        self.connection = None
