"""An ordinary Python program that workers call. Replace the dictionary with your database or payment provider."""

import uuid
from dataclasses import dataclass

import troupe

CARD_LIMIT_CENTS = 100_000


@dataclass
class ChargeRequest:
    order: str
    cents: int


@dataclass
class Charge:
    id: str
    order: str
    cents: int
    refunded: bool = False


charges: dict[str, Charge] = {}  # by idempotency key
payment = troupe.Service("Payment")


@payment.handler
async def charge(request: ChargeRequest) -> Charge:
    if request.cents > CARD_LIMIT_CENTS:
        # Any other exception would be retried.
        raise troupe.FinalError("the card was declined", status=402)
    # A request can arrive twice, for example after a crash, but always with the same key.
    key = troupe.context().key
    return charges.setdefault(key, Charge(str(uuid.uuid4()), request.order, request.cents))


@payment.handler
async def refund(order: str) -> bool:
    """Returns whether the order had been charged."""
    for paid in charges.values():
        if paid.order == order:
            paid.refunded = True
            return True
    return False


if __name__ == "__main__":
    troupe.serve(payment)  # connects to TROUPE_URL, and serves until SIGTERM or SIGINT
