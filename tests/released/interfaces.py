"""Extracts the interface, without its wording, from help pages, type declarations, OpenAPI, the SDKs and the chart."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

# Help


def help_pages(text: str) -> dict[tuple[str, ...], str]:
    """Splits a `help.txt` into pages, keyed by command."""
    parts = re.split(r"^\$ troupe (.*?) ?--help\n", text, flags=re.MULTILINE)
    return {tuple(command.split()): page for command, page in zip(parts[1::2], parts[2::2])}


def options(page: str) -> dict[str, Any]:
    """Returns flags by name and arguments by position, because the names of arguments may change."""
    found: dict[str, Any] = {}
    place = 0
    for block in re.split(r"\n(?=  (?:    |-\w, )--[a-z]|  [<\[])", page)[1:]:
        block = re.split(r"\n(?=\S)", block)[0]
        if not (head := re.match(r"\s*(?:(-\w), )?(--[\w-]+|[<\[]\S+)( [<\[]|\[?=)?", block)):
            raise ValueError(f"cannot parse the option {block!r}")
        short, name, value = head.groups()
        text = " ".join(block.split())
        values = re.findall(r"^ +- ([\w-]+):", block, re.MULTILINE)
        values += ", ".join(re.findall(r"\[possible values: ([^\]]+)\]", text)).split(", ")
        place += not name.startswith("-")
        found.setdefault(
            name if name.startswith("-") else f"argument {place}",
            {
                "short": short,
                "has value": bool(value),
                "needs value": value == " <",
                "needed": name.startswith("<"),
                "many": name.endswith("..."),
                "values": list(filter(None, values)),
                "text": text,
                "variables": re.findall(r"\[env: (\w+)", text),
                "defaults": re.findall(r"\[default: ([^ \]]+)\]", text),
            },
        )
    return found


def option_faults(
    name: str, old: Any, new: Any, usage_error: Callable[[list[str]], str], contains: Callable[[str], bool]
) -> Iterator[str]:
    """Yields the incompatible changes of an option.

    Help may hide an option, so `usage_error(words)` asks the command, and `contains(text)` searches the binary.
    """

    def is_unknown(flag: str, odd: str) -> bool:
        return usage_error([flag]).replace(flag, odd) == usage_error([odd])

    is_flag = name.startswith("-")
    if new is None:
        if not is_flag or is_unknown(name, "--no-such-flag"):
            yield "it is gone"
            return
        new = {**old, "short": None, "values": [], "text": ""}
    if old["short"] not in (None, new["short"]) and is_unknown(old["short"], "-Z"):
        yield f"{old['short']} is gone"
    if old["has value"] > new["has value"] or old["many"] > new["many"]:
        yield "it takes fewer values"
    if old["needs value"] < new["needs value"] or old["needed"] < new["needed"]:
        yield "a value is required now"
    if old["defaults"] and new["defaults"] not in ([], old["defaults"]):
        yield f"its default is {new['defaults'][0]} instead of {old['defaults'][0]}"
    for variable in old["variables"]:
        if variable not in new["text"] and not contains(variable):
            yield f"the variable {variable} is gone"
    for value in old["values"]:
        if value not in new["values"] and usage_error([name, value] if is_flag else [value]):
            yield f"the value {value} is gone"


# Types

KINDS = "export|declare|readonly|function|const|var|class|interface|type|namespace|module|new"


def declared(text: str) -> set[str]:
    """Returns the qualified names that a declaration file declares."""
    text = re.sub(r"/\*.*?\*/|//[^\n]*", "", text, flags=re.DOTALL)
    around: list[str] = []
    found, parentheses = set(), 0
    for line in text.splitlines():
        match = re.match(rf"\s*(?:(?:{KINDS}) +)*\"?([\w$]*)\"?\??\s*(?:[<(:={{]|extends )", line)
        name = match[1] if match and not parentheses else ""
        if name:
            found.add(".".join([*filter(None, around), name]))
        parentheses += line.count("(") - line.count(")")
        opened = line.count("{") - line.count("}")
        if opened > 0:
            around += [name] + [""] * (opened - 1)
        elif opened < 0:
            del around[opened:]
    return found


# OpenAPI

METHODS = ("get", "put", "post", "delete", "patch")
BOUNDS = ("minimum", "maximum", "minLength", "maxLength")
# Fields that describe the progress and moves of replicas. They are raft details, which may change.
REPLICATION_FIELDS = re.compile(
    r"\.shards\[\]\.(applied|state_hash|agreed|agreed_hash|fenced|behind|incarnation|moving|reason|caught_up_percent|asked)\b"
)
# A second spelling need not be described; `commands.json` uses both.
SPELLINGS = {"linearizable": "linearisable"}


def operations(document: Any) -> dict[str, Any]:
    """Returns the flattened request and response fields of each route, independent of component names and structure."""
    found: dict[str, Any] = {}
    for path, item in document["paths"].items():
        for method in (method for method in METHODS if method in item):
            operation = item[method]
            places: dict[str, Any] = {}
            for parameter in [*item.get("parameters", []), *operation.get("parameters", [])]:
                parameter = resolved(document, parameter)
                if parameter["in"] != "path":
                    name = parameter["name"].lower() if parameter["in"] == "header" else parameter["name"]
                    place = f"request {parameter['in']} {name}"
                    add_places(document, parameter.get("schema", {}), place, places)
                    places[place]["required"] = parameter.get("required", False)
            bodies = [("request body", operation.get("requestBody", {}))]
            bodies += [
                ("answer" if status.startswith("2") else "refusal", body)
                for status, body in operation["responses"].items()
            ]
            for place, body in bodies:
                for kind, content in resolved(document, body).get("content", {}).items():
                    if "json" in kind:
                        add_places(document, content.get("schema", {}), place, places)
                    else:
                        add_places(document, {}, f"{place} as {kind.partition(';')[0]}", places)
            servers = operation.get("servers") or item.get("servers") or document.get("servers") or [{"url": ""}]
            whole = re.sub(r"\{[^}]*\}", "{}", re.sub(r"^\w+://[^/]*|/$", "", servers[0]["url"]) + path)
            found.setdefault(f"{method.upper()} {whole.replace('/ns/{}', '')}", places)
    return found


def resolved(document: Any, part: Any) -> Any:
    while "$ref" in part:
        target = document
        for name in part["$ref"].split("/")[1:]:
            target = target[name]
        part = {
            **(target if isinstance(target, dict) else {}),
            **{name: value for name, value in part.items() if name != "$ref"},
        }
    return part


def add_places(
    document: Any,
    schema: Any,
    place: str,
    places: dict[str, Any],
    around: tuple[str, ...] = (),
    is_choice: bool = False,
) -> None:
    entry = places.setdefault(place, {"types": set(), "values": set()})
    if not isinstance(schema, dict) or schema.get("$ref") in around:
        return
    around += (schema["$ref"],) if "$ref" in schema else ()
    schema = resolved(document, schema)
    types = schema.get("type", [])
    entry["types"] |= ({types} if isinstance(types, str) else set(types)) - {"null"}
    entry["values"] |= {SPELLINGS.get(value, value) for value in [*schema.get("enum", []), schema.get("const")]} - {
        None
    }
    entry.update({name: schema[name] for name in ("default", *BOUNDS) if schema.get(name) is not None})
    for part in schema.get("allOf", []):
        add_places(document, part, place, places, around, is_choice)
    for part in [*schema.get("oneOf", []), *schema.get("anyOf", [])]:
        add_places(document, part, place, places, around, True)
    for name, part in schema.get("properties", {}).items():
        add_places(document, part, f"{place}.{name}", places, around)
        places[f"{place}.{name}"]["required"] = name in schema.get("required", []) and not is_choice
    if entry["types"] >= {"array"}:
        for part in [schema.get("items"), *schema.get("prefixItems", [])]:
            add_places(document, part, f"{place}[]", places, around)


def operation_faults(old: Any, new: Any) -> Iterator[str]:
    """Yields the changes that would break a client of the old description."""
    for place, was in old.items():
        now = new.get(place)
        if REPLICATION_FIELDS.search(place):
            continue
        if now is None:
            yield f"{place} is gone"
            continue
        is_text = place.startswith(("request query", "request header"))  # These are text, whatever their type.
        if was["types"] and now["types"] and not was["types"] & now["types"] and not is_text:
            yield f"{place} is {'/'.join(sorted(now['types']))} instead of {'/'.join(sorted(was['types']))}"
        if now["values"]:
            yield from (f"{place} lacks the value {value}" for value in sorted(was["values"] - now["values"]))
        if (
            "default" in was
            and "default" in now
            and len({SPELLINGS.get(str(one["default"]), str(one["default"])) for one in (was, now)}) > 1
        ):
            yield f"{place} has the default {now['default']} instead of {was['default']}"
        for bound in (bound for bound in BOUNDS if bound in was and bound in now):
            if now[bound] > was[bound] if bound.startswith("min") else now[bound] < was[bound]:
                yield f"{place} has the {bound} {now[bound]} instead of {was[bound]}"
    for place, now in new.items():
        around = place.rpartition(".")[0]
        if (
            place.startswith("request")
            and now.get("required")
            and not old.get(place, {}).get("required")
            and (not around or around in old)
        ):
            yield f"{place} is required now"


# The Helm chart and the SDKs


def chart_values(file: Path) -> dict[str, Any]:
    """Returns the values that a chart accepts, in the form that `operation_faults` compares."""
    schema = json.loads(file.read_text(encoding="utf-8"))
    places: dict[str, Any] = {}
    add_places(schema, schema, "request", places)
    return places


def sdk_names(folder: Path) -> set[str]:
    names = set(python_names(folder / "python/src"))
    for module, file in (("@troupe/sdk", "index.ts"), ("@troupe/sdk/testing", "testing/index.ts")):
        names |= {f"{module} {name}" for name in typescript_exports(folder / "typescript/src" / file)}
    return names


def typescript_exports(file: Path) -> Iterator[str]:
    text = re.sub(r"/\*.*?\*/|//[^\n]*", "", file.read_text(encoding="utf-8"), flags=re.DOTALL)
    yield from re.findall(
        r"^export (?:async |abstract )?(?:function|class|interface|type|const) (\w+)", text, re.MULTILINE
    )
    for names in re.findall(r"^export (?:type )?\{([^}]*)\}", text, re.MULTILINE):
        yield from (name.split()[-1] for name in names.split(",") if name.strip())
    for other in re.findall(r'^export (?:type )?\* from "(.*)\.js"', text, re.MULTILINE):
        yield from typescript_exports(file.parent / f"{other}.ts")


def python_names(folder: Path) -> Iterator[str]:
    """Yields the exported names and the public members of exported classes. The package is parsed, not imported."""
    modules = {path: ast.parse(path.read_text(encoding="utf-8")).body for path in sorted(folder.rglob("*.py"))}
    classes = [
        node
        for path, body in modules.items()
        for node in body
        if isinstance(node, ast.ClassDef) and path.stem != "wire"
    ]

    def members(name: str) -> Iterator[str]:
        for found in (found for found in classes if found.name == name):
            yield from (node.name for node in found.body if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)))
            for base in {ast.unparse(base).partition("[")[0] for base in found.bases} - {name}:
                yield from members(base)

    for module in ("troupe", "troupe.testing"):
        for node in modules[folder / module.replace(".", "/") / "__init__.py"]:
            if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
                for name in ast.literal_eval(node.value):
                    yield f"{module} {name}"
                    yield from (f"{module} {name}.{member}" for member in members(name) if not member.startswith("_"))
