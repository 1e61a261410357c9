"""Input for type checkers. Exactly the lines that end in `# error` must be rejected."""

from typing import Any, Protocol, assert_type

from pydantic import BaseModel, TypeAdapter

import troupe


class Receipt(BaseModel):
    total: int


class Till(Protocol):
    def pay(self, cents: int) -> Receipt: ...


def synchronous(client: troupe.Client) -> None:
    order = client.worker("Order", "1")
    run = order.start()
    assert_type(run.result(), Any)
    assert_type(run.result(result_type=Receipt).total, int)
    assert_type(order.query("all", result_type=list[Receipt]), list[Receipt])
    assert_type(order.call({}, result_type=TypeAdapter[int | None](int | None)), int | None)
    assert_type(order.handlers.pay.submit(5, delay=60).reply(result_type=Receipt), Receipt)
    assert_type(order.start(message=1, deliver=True).message.cancel(), bool)
    assert_type(troupe.context().key, str)
    assert_type(order.stub(Till).pay(5), Receipt)
    print(run.result(result_type=Receipt).totl)  # error
    print(order.call({}, result_type=Receipt).totl)  # error
    print(order.handlers.pay(5, result_type=Receipt).totl)  # error
    print(order.stub(Till).pay("5"))  # error
    print(order.describe()["statis"])  # error
    print(client.list(status="runing"))  # error
    print(troupe.Client(tokn="x"))  # error
    for event in run.output(result_type=Receipt):
        assert_type(event.value, Receipt)


class Purchase(BaseModel):
    item: str


def workflows_and_actors(client: troupe.Client) -> None:
    order = client.workflow("Order", "1", input_type=Purchase, result_type=Receipt)
    order.start(Purchase(item="tea"))
    assert_type(order.result(), Receipt)
    assert_type(client.workflow("Order", "1").result(), Any)
    client.workflow("Order", "1").start({"item": "tea"})
    assert_type(client.actor("Till", "1").stub(Till).pay(5), Receipt)
    assert_type(client.actor("Till", "1").remote.pay(5, result_type=Receipt), Receipt)
    order.resume(answer=None)
    order.start(Receipt(total=1))  # error
    order.resume(resnd=True)  # error
    client.actor("Till", "1").start()  # error


def live_values(client: troupe.Client) -> None:
    assert_type(next(client.actor("Till", "1").watch("last", result_type=Receipt)), Receipt)
    assert_type(next(client.workflow("Order", "1").watch("receipt", result_type=Receipt)), Receipt | None)
    assert_type(client.reactive("Total", ["1"]).get(result_type=int), int)
    grants: list[troupe.UserGrant] = [
        {"worker": "Till", "key": 1, "methods": ["pay"], "values": ["last", {"name": "page", "more_args": True}]},
        {"reactive": "Total", "args": [["1"]]},
    ]
    assert_type(client.issue_user_token("ann", allow=grants, expires_in="5m").token, str)
    print(client.page("Order", labels={"status": ["open"], "priority": {"gte": 3}}, sort="-priority")["instances"])
    client.issue_user_token("ann", allow=[{"worker": "Till", "key": None}])  # error
    client.page(sorted="priority")  # error


async def asynchronous(client: troupe.AsyncClient) -> None:
    assert_type(await client.workflow("Order", "1", result_type=Receipt).result(), Receipt)
    run = await client.worker("Order", "1").start()
    assert_type(await run.worker.handlers.pay(5, result_type=Receipt), Receipt)
    print((await run.result(result_type=Receipt)).totl)  # error
    async for event in run.output(result_type=Receipt):
        print(event.value.totl)  # error
    async for receipt in client.reactive("Last").watch(result_type=Receipt):
        assert_type(receipt, Receipt)


service = troupe.Service("Till")


@service.handler
def pay(cents: int, ctx: troupe.Context) -> Receipt:
    ctx.emit("paying")
    return Receipt(total=cents)


@service.handler(name="payLater")
async def pay_later(ctx: troupe.Context) -> str:
    await ctx.emit("deferring")
    return ctx.defer("1d")


def direct(ctx: troupe.Context) -> None:
    print(pay(5, ctx).totl)  # error
