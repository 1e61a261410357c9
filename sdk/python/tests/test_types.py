"""Static types: what type checkers reject, and whether the declared types match the node and each other."""

import inspect
import json
import os
import re
import subprocess
import sys
import types
import typing
from annotationlib import Format

import httpx
import pytest
from support import HERE

import troupe

USAGE = HERE / "typed_usage.py"
ERRORS = {number for number, line in enumerate(USAGE.read_text().split("\n"), 1) if line.endswith("# error")}


def test_mypy_rejects_misspelled_fields():
    output = subprocess.run([sys.executable, "-m", "mypy", USAGE], cwd=HERE.parent, capture_output=True, text=True)
    assert set(map(int, re.findall(r":(\d+): error", output.stdout))) == ERRORS, output.stdout + output.stderr


@pytest.mark.long
def test_pyright_rejects_misspelled_fields():
    command = [os.environ["PYRIGHT"], "--outputjson", "--pythonpath", sys.executable, USAGE]
    found = json.loads(subprocess.run(command, cwd=HERE.parent, capture_output=True).stdout)["generalDiagnostics"]
    assert {item["range"]["start"]["line"] + 1 for item in found} == ERRORS, found


def shape_of_annotation(annotation):
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if origin in (types.UnionType, typing.Union):
        return set().union(*map(shape_of_annotation, arguments))
    if origin is list:
        return {("array", frozenset(shape_of_annotation(arguments[0])))}
    names = {str: "string", int: "integer", bool: "boolean", type(None): "null", dict: "object", typing.Any: "any"}
    return {names.get(origin or annotation) or annotation.__name__}


def shape_of_schema(schema):
    if "oneOf" in schema:
        shapes = set().union(*map(shape_of_schema, schema["oneOf"]))
        return {"any"} if "any" in shapes else shapes
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return {"any" if name == "JsonText" else name if hasattr(troupe.wire, name) else "object"}
    if schema["type"] == "array":
        return {("array", frozenset(shape_of_schema(schema["items"])))}
    return set(schema["type"]) if isinstance(schema["type"], list) else {schema["type"]}


def test_wire_types_match_the_node(env):
    schemas = httpx.get(f"{env.url}/openapi.json", trust_env=False).json()["components"]["schemas"]
    declared = {name: kind for name, kind in vars(troupe.wire).items() if typing.is_typeddict(kind)}
    assert "Accepted" in declared
    for name, kind in declared.items():
        assert kind.__required_keys__ == set(schemas[name].get("required", [])), name
        for field, annotation in typing.get_type_hints(kind).items():
            assert shape_of_annotation(annotation) == shape_of_schema(schemas[name]["properties"][field]), (name, field)


@pytest.mark.parametrize("name", ["Client", "Worker", "Workflow", "Actor", "Reactive", "Run", "Message"])
def test_both_clients_have_the_same_methods(name):
    def methods(kind):
        public = inspect.getmembers(kind, inspect.isfunction)
        return {
            name: (str(inspect.signature(method, annotation_format=Format.STRING)).replace("Async", ""), method.__doc__)
            for name, method in public
            if name == "__init__" or not name.startswith("_")
        }

    assert methods(getattr(troupe, name)) == methods(getattr(troupe, f"Async{name}"))
