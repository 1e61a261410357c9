"""Objects whose methods call the handlers of a class worker."""

import inspect
from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast, get_type_hints

H = TypeVar("H")


class Handlers(Generic[H]):
    """Has an attribute for each handler. Index it for a name that is not a Python identifier."""

    def __init__(self, call: Callable[..., Any]) -> None:
        self._call = call

    def __getattr__(self, name: str) -> H:
        if name.startswith("_"):
            raise AttributeError(name)
        return self[name]

    def __getitem__(self, name: str) -> H:
        def handler(*args: object, **options: object) -> Any:
            return self._call({"type": name, "args": args}, **options)

        return cast(H, handler)


class Stub:
    """Implements the methods of a protocol class as calls, and validates replies by their return annotations."""

    def __init__(self, interface: Callable[..., object], call: Callable[..., Any]) -> None:
        self._interface = interface
        self._call = call

    def __getattr__(self, name: str) -> Callable[..., Any]:
        if name.startswith("_"):
            raise AttributeError(name)
        method = getattr(self._interface, name)
        signature, result_type = inspect.signature(method), get_type_hints(method, include_extras=True).get("return")

        def handler(*args: object, **kwargs: object) -> Any:
            bound = signature.bind(self, *args, **kwargs)
            bound.apply_defaults()
            if bound.kwargs:
                raise TypeError(f"{name} has keyword-only parameters, but handlers take only positional arguments")
            return self._call({"type": name, "args": bound.args[1:]}, result_type=result_type)

        setattr(self, name, handler)
        return handler
