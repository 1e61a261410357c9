"""The TypeScript that `python -m troupe.stubs` writes."""

import enum
import os
import subprocess
import sys
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, NamedTuple, NotRequired, TypedDict

import pytest
from pydantic import BaseModel, Field
from support import HERE

import troupe
from troupe.stubs import _main, generate


class Color(enum.Enum):
    RED = "red"
    BLUE = "blue"


@dataclass
class Tree:
    """Matches */ and more."""

    color: Color
    children: list[Tree] = field(default_factory=list)


class Card(BaseModel):
    kind: Literal["card"]
    last_digits: str = Field(alias="last-digits")


class Cash(TypedDict):
    kind: Literal["cash"]
    at: NotRequired[datetime]


class Point(NamedTuple):
    x: float
    y: float | None = None


shop, anything = troupe.Service("Shop"), troupe.Service("any-thing")
anything.default(lambda message: message)


@shop.handler
def grow(tree: Tree) -> Tree: ...
@shop.handler
async def pay(ctx: troupe.Context, method: Card | Cash, default: int = 0, *, debug: bool = False) -> Card | Cash: ...
@shop.handler(name="new")
def create(this: Point, *tags: str | int) -> dict[str, tuple[int, bool]]: ...
@shop.handler(name="log-it")
def log(value, ctx) -> None: ...


USAGE = """
import { service } from "troupe";
import { Shop, any_thing } from "./stubs.ts";

const tree = await Shop.grow({ color: "red", children: [{ color: "blue" }] });
const color: "red" | "blue" = tree.children[0].children[0].color;
const paid = await service(Shop, { priority: "high" }).pay({ kind: "cash" });
const text: string | undefined = paid.kind === "card" ? paid["last-digits"] : paid.at;
const pair: [number, boolean] = (await Shop.new([1], "a", 2)).a;
const nothing: null = await Shop["log-it"]({});
await any_thing.goes(1);
// @ts-expect-error
Shop.grow({ color: "red", children: [{ color: "green" }] });
// @ts-expect-error
Shop.pay({ kind: "card" });
// @ts-expect-error
Shop.pay({ kind: "cash" }, 1, true);
// @ts-expect-error
Shop.new([1, 2, 3]);
// @ts-expect-error
Shop.new([1], null);
// @ts-expect-error
tree.children[0].colour;
// @ts-expect-error
paid.kind === "cash" && paid.at.length;
"""


@pytest.mark.long
def test_tsc_accepts_only_valid_calls(tmp_path):
    (tmp_path / "stubs.ts").write_text(generate([shop, anything]))
    (tmp_path / "usage.ts").write_text(USAGE)
    options = "--noEmit --strict --target ES2022 --lib ES2024 --module preserve --allowImportingTsExtensions"
    types = HERE.parents[2] / "vm/compiler/types/troupe.d.ts"
    subprocess.run([os.environ["TSC"], *options.split(), types, "usage.ts"], cwd=tmp_path, check=True)


def test_signatures_have_only_the_arguments_of_the_caller():
    text = generate([shop])
    assert "  children?: TreeInput[];" in text
    assert "  children: TreeOutput[];" in text
    assert text.endswith("""export const Shop = service<{
  grow(tree: TreeInput): TreeOutput;
  pay(method: Card | Cash, default_?: number): Card | Cash;
  "new"(this_: Point, ...tags: (string | number)[]): { [key: string]: [number, boolean] };
  "log-it"(value: unknown): null;
}>("Shop");
""")


@pytest.mark.parametrize("annotation", ["OnlyForTypeCheckers", subprocess.Popen])
def test_a_result_without_a_schema_is_unknown(service, capsys, annotation):
    @service.handler
    def find() -> annotation: ...

    assert "find(): unknown;" in generate([service])
    assert ".find is `unknown`" in capsys.readouterr().err


def test_the_file_is_written_only_if_it_changes(tmp_path, monkeypatch):
    out = tmp_path / "generated/stubs.ts"
    arguments = [__name__, str(out)]
    _main(arguments)
    os.utime(out, (1, 1))
    _main(arguments)
    _main(["--check", *arguments])
    monkeypatch.delattr(sys.modules[__name__], "anything")
    with pytest.raises(SystemExit, match="out of date"):
        _main(["--check", *arguments])
    assert out.stat().st_mtime == 1
    _main(arguments)
    assert out.read_text() == generate([shop])


@pytest.mark.parametrize(
    ("module", "problem"),
    [("a/b.py", "not the name"), ("no.such", "no module"), ("json", "has no"), (__name__, "not a generated file")],
)
def test_a_mistake_leaves_the_file_alone(tmp_path, module, problem):
    out = tmp_path / "order.ts"
    out.write_text("mine")
    with pytest.raises(SystemExit, match=problem):
        _main([module, str(out)])
    assert out.read_text() == "mine"
