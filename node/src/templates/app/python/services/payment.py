"""An ordinary Python program that workers call, through the payment.ts that `troupe dev` generates from it.

A request can arrive twice, for example after a crash. `transaction` then returns the first result, and writes nothing.
"""

import uuid
from dataclasses import dataclass

import troupe
from services.database import Charge, connect, sessions
from sqlalchemy.orm import Session

CARD_LIMIT_CENTS = 100_000


@dataclass
class ChargeRequest:
    order: str
    cents: int


@dataclass
class Paid:
    id: str


payment = troupe.Service("Payment")


@payment.handler
def charge(request: ChargeRequest) -> Paid:
    if request.cents > CARD_LIMIT_CENTS:
        # Any other exception would be retried.
        raise troupe.FinalError("the card was declined", status=402)

    def insert(session: Session) -> str:
        row = Charge(id=str(uuid.uuid4()), order_id=request.order, cents=request.cents)
        session.add(row)
        return row.id

    return Paid(troupe.transaction(sessions, insert))


@payment.handler
def refund(id: str) -> bool:
    """Returns whether the charge exists."""

    def update(session: Session) -> int:
        return session.query(Charge).filter_by(id=id).update({Charge.refunded: True})

    return bool(troupe.transaction(sessions, update))


if __name__ == "__main__":
    connect()
    troupe.serve(payment)  # connects to TROUPE_URL, and serves until SIGTERM or SIGINT
