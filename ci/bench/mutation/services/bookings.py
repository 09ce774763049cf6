"""The transaction that the services with their own loops share. This file is not mutated."""

from postgres_client import Database
from runtime import Row


def book(db: Database, orders: list[Row]) -> None:
    """Only new payments change the balances, so a duplicate has no effect."""
    new_payments = db.execute(
        """INSERT INTO payments VALUES (%(id)s, %(customer)s, %(cents)s)
        ON CONFLICT DO NOTHING RETURNING id, customer, cents""",
        *orders,
    )
    db.execute(
        """INSERT INTO balances VALUES (%(customer)s, %(cents)s)
        ON CONFLICT (customer) DO UPDATE SET cents = balances.cents + excluded.cents""",
        *new_payments,
    )
    db.commit()
