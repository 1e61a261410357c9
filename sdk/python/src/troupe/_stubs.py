"""Objects whose methods call the methods of an actor or workflow."""

import inspect
from collections.abc import Callable
from typing import Any, cast, get_type_hints


class Handlers[H]:
    """Has an attribute for each handler. Index it for a name that is not a Python identifier."""

    def __init__(self, call: Callable[..., Any], submit: Callable[..., Any]) -> None:
        self._call = call
        self._submit = submit

    def __getattr__(self, name: str) -> H:
        if name.startswith("_"):
            raise AttributeError(name)
        return self[name]

    def __getitem__(self, name: str) -> H:
        return cast(H, _Method(name, self._call, self._submit))


class _Method:
    def __init__(self, name: str, call: Callable[..., Any], submit: Callable[..., Any]) -> None:
        self.__name__ = name
        self._call = call
        self._submit = submit

    def __call__(self, *args: object, **options: object) -> Any:
        return self._call({"type": self.__name__, "args": args}, **options)

    def submit(self, *args: object, **options: object) -> Any:
        return self._submit({"type": self.__name__, "args": args}, **options)


class Stub:
    """Implements the methods of a protocol class as calls, and validates replies by their return annotations."""

    def __init__(self, interface: Callable[..., object], call: Callable[..., Any]) -> None:
        self._interface = interface
        self._call = call

    def __reduce__(self) -> tuple[object, ...]:
        return Stub, (self._interface, self._call)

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
