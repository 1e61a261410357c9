"""Converts pydantic's JSON schemas to TypeScript types."""

import json
import re
from collections.abc import Mapping
from typing import Any

_KEYWORDS = """any arguments await bigint boolean break case catch class const continue debugger default delete do else
enum eval export extends false finally for function if implements import in instanceof interface let never new null
number object package private protected public return static string super switch symbol this throw true try typeof
undefined unknown var void while with yield"""
_RESERVED = frozenset(_KEYWORDS.split())
_PRIMITIVES = {"string": "string", "integer": "number", "number": "number", "boolean": "boolean", "null": "null"}


def identifier(name: str, taken: set[str]) -> str:
    """Returns a valid identifier like `name` that is not in `taken`, and adds it."""
    name = re.sub(r"\W", "_", name)
    name = name if name.isidentifier() else f"_{name}"
    while name in taken or name in _RESERVED:
        name += "_"
    taken.add(name)
    return name


def key(name: str) -> str:
    # Without quotes, a method named `new` would declare a constructor.
    return name if name.isidentifier() and name != "new" else json.dumps(name)


def comment(text: str | None, indent: str = "") -> str:
    """Returns the first paragraph of a docstring as a line of JSDoc."""
    summary = " ".join((text or "").split("\n\n")[0].split()).replace("*/", "*\\/")
    return f"{indent}/** {summary} */\n" if summary else ""


class Types:
    """Converts schemas whose `$ref`s are keys of `definitions`."""

    def __init__(self, definitions: Mapping[str, Any]) -> None:
        taken = {"service"}
        self._definitions = definitions
        self._names = {name: identifier(name.replace("-", "").rstrip("_"), taken) for name in definitions}

    def declarations(self) -> list[str]:
        return [
            f"{comment(schema.get('description'))}export type {self._names[name]} = {self.of(schema)};"
            for name, schema in self._definitions.items()
        ]

    def of(self, schema: Any) -> str:
        if not isinstance(schema, dict):
            return "unknown" if schema else "never"
        if "$ref" in schema:
            return self._names.get(schema["$ref"], "unknown")
        if "const" in schema:
            return json.dumps(schema["const"])
        if "enum" in schema:
            return " | ".join(map(json.dumps, schema["enum"])) or "never"
        if members := schema.get("anyOf") or schema.get("oneOf"):
            return " | ".join(dict.fromkeys(map(self.of, members)))
        if "allOf" in schema:
            return " & ".join(map(self.operand, schema["allOf"]))
        kind = schema.get("type", "")
        if isinstance(kind, list):
            return self.of({"anyOf": [{**schema, "type": each} for each in kind]})
        if kind == "array":
            return self._array(schema)
        return self._object(schema) if kind == "object" else _PRIMITIVES.get(kind, "unknown")

    def operand(self, schema: Any) -> str:
        """Like `of`, in a form that can precede `[]` or `?`."""
        text = self.of(schema)
        return f"({text})" if " | " in text or " & " in text else text

    def _array(self, schema: dict[str, Any]) -> str:
        rest = f"{self.operand(schema.get('items', True))}[]"
        items = [
            self.of(item) if index < schema.get("minItems", 0) else f"{self.operand(item)}?"
            for index, item in enumerate(schema.get("prefixItems", ()))
        ]
        if schema.get("maxItems") == len(items):
            return f"[{', '.join(items)}]"
        return f"[{', '.join(items)}, ...{rest}]" if items else rest

    def _object(self, schema: dict[str, Any]) -> str:
        if not schema.get("properties"):
            values = [*schema.get("patternProperties", {}).values()] or [schema.get("additionalProperties", True)]
            return f"{{ [key: string]: {self.of({'anyOf': values})} }}"
        lines = []
        for name, field in schema["properties"].items():
            mark = "" if name in schema.get("required", ()) else "?"
            lines.append(f"{comment(field.get('description'), '  ')}  {key(name)}{mark}: {self.of(field)};\n")
        if schema.get("additionalProperties"):
            # An index signature must also admit the types of the named fields.
            lines.append("  [key: string]: unknown;\n")
        return f"{{\n{''.join(lines)}}}"
