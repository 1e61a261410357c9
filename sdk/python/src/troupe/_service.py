"""Services: named sets of handlers, and the conversion of a message to a handler's arguments."""

import functools
import inspect
import re
import types
from annotationlib import Format
from collections.abc import Callable
from typing import Annotated, Any, TypeVar, Union, get_args, get_origin, get_type_hints, overload

from pydantic import PydanticUserError, TypeAdapter, ValidationError

from troupe._cluster import segment
from troupe._context import Context
from troupe._copies import extends
from troupe._errors import FinalError
from troupe._values import describe, validate

F = TypeVar("F", bound=Callable[..., Any])

_CONTEXT_TEXT = re.compile(r"(?:(?:typing\.)?Optional\[)?(troupe\.)?Context(?:\]| \| None)?")


def _innermost(function: Any) -> Any:
    """Returns the function behind decorators, partial applications and callable objects."""
    function = inspect.unwrap(function)
    if isinstance(function, functools.partial):
        return _innermost(function.func)
    return function if inspect.isroutine(function) else inspect.unwrap(type(function).__call__)


def _name(function: Any) -> str:
    while isinstance(function, functools.partial) and not hasattr(function, "__name__"):
        function = function.func
    if not hasattr(function, "__name__"):
        raise TypeError(f"the handler {function!r} has no name; pass `name`")
    return str(function.__name__)


def _is_context(annotation: Any) -> bool:
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin is Annotated:
        return _is_context(arguments[0])
    if origin is Union:
        return all(each is type(None) or _is_context(each) for each in arguments)
    return extends(annotation, Context)


class Handler:
    """A function that handles messages. Without a `name`, it takes whole messages of any type."""

    def __init__(self, function: Callable[..., Any], name: str | None) -> None:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"the handler {_name(function)} is a generator; stream with `ctx.emit` instead")
        self.function = function
        self.name = name
        self.is_async = inspect.iscoroutinefunction(function)
        self._inputs: list[tuple[str, TypeAdapter[Any] | None]] = []
        self._required = 0
        self._is_variadic = False
        self._context: inspect.Parameter | None = None
        self._context_index = 0
        self._defaults: list[object] = []
        self._is_prepared = False

    def prepare(self) -> None:
        """Reads the signature. This happens when a host is created, so annotations can name types defined later."""
        if self._is_prepared:
            return
        inputs: list[tuple[inspect.Parameter, TypeAdapter[Any] | None]] = []
        self._context = None
        for parameter in self._signature().parameters.values():
            try:
                annotation = self._annotation(parameter)
                is_rest = parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
                if _is_context(annotation) or (annotation is Any and parameter.name == "ctx" and not is_rest):
                    if is_rest or self._context is not None:
                        raise TypeError("only one ordinary parameter can take the context; or call `troupe.context()`")
                    self._context, self._context_index = parameter, len(inputs)
                elif parameter.kind not in (parameter.KEYWORD_ONLY, parameter.VAR_KEYWORD):
                    inputs.append((parameter, None if annotation is Any else TypeAdapter(annotation)))
                elif parameter.kind is parameter.KEYWORD_ONLY and parameter.default is parameter.empty:
                    raise TypeError("messages have only positional arguments")
            except (NameError, TypeError, PydanticUserError) as error:
                raise TypeError(f"unusable parameter `{parameter.name}` of {self.function!r}: {error}") from error
        fixed = [parameter for parameter, _ in inputs if parameter.kind is not parameter.VAR_POSITIONAL]
        self._inputs = [(parameter.name, adapter) for parameter, adapter in inputs]
        self._defaults = [parameter.default for parameter in fixed]
        self._required = sum(parameter.default is parameter.empty for parameter in fixed)
        self._is_variadic = len(fixed) < len(inputs)
        self._is_prepared = True

    def parameters(self) -> list[tuple[inspect.Parameter, TypeAdapter[Any] | None]]:
        """Returns the parameters that a message fills, each with its validator if it has a type."""
        self.prepare()
        declared = self._signature().parameters
        return [(declared[name], adapter) for name, adapter in self._inputs]

    def result_type(self) -> Any:
        """Returns the return annotation. Raises `NameError` if that is resolvable only for type checkers."""
        annotation = self._signature().return_annotation
        return self._annotation(inspect.Parameter("result", inspect.Parameter.POSITIONAL_ONLY, annotation=annotation))

    def _signature(self) -> inspect.Signature:
        # An annotation may name a type that is imported only for type checkers.
        return inspect.signature(self.function, annotation_format=Format.FORWARDREF)

    def _annotation(self, parameter: inspect.Parameter) -> Any:
        if parameter.annotation is parameter.empty:
            return Any
        # One annotation at a time, because the return annotation need not be resolvable at run time.
        holder = types.SimpleNamespace(__annotations__={"value": parameter.annotation})
        scope = getattr(_innermost(self.function), "__globals__", {})
        try:
            return get_type_hints(holder, scope, include_extras=True)["value"]
        except NameError:
            # The name may be imported only for type checkers.
            written = inspect.signature(self.function, annotation_format=Format.STRING).parameters.get(parameter.name)
            match = written and _CONTEXT_TEXT.fullmatch(written.annotation.strip("'\""))
            if match and (match[1] or parameter.name == "ctx"):
                return Context
            if parameter.kind in (parameter.KEYWORD_ONLY, parameter.VAR_KEYWORD):
                return object  # a message cannot fill it
            raise

    def invoke(self, message: Any, context: Context) -> Any:
        """Validates the input and calls the function. Raises `FinalError` if the input is invalid."""
        args = message.get("args") if self.name is not None else None
        # JSON has `None` at the positions where the worker has passed `undefined`.
        omitted = message.get("omitted", ()) if isinstance(args, list) else ()
        if not isinstance(args, list):
            args = [message] if self._inputs else []
        count = len(self._inputs)
        if len(args) < self._required or (len(args) > count and not self._is_variadic):
            names = ", ".join(name for name, _ in self._inputs)
            raise FinalError(f"invalid input: {self.name or 'the handler'}({names}) got {len(args)} argument(s)")
        values = []
        for index, value in enumerate(args):
            name, adapter = self._inputs[min(index, count - 1)]
            if index in omitted and self._required <= index < len(self._defaults):
                values.append(self._defaults[index])
                continue
            try:
                values.append(value if adapter is None else validate(adapter, value))
            except ValidationError as error:
                raise FinalError(f"invalid input: {describe(error, name)}") from error
        if self._context is None:
            return self.function(*values)
        if self._context.kind is inspect.Parameter.KEYWORD_ONLY:
            return self.function(*values, **{self._context.name: context})
        values += self._defaults[len(values) : self._context_index]
        values.insert(self._context_index, context)
        return self.function(*values)


class Service:
    """A service that workers call by `name`. `concurrency` overrides the host's limit for this service."""

    def __init__(self, name: str, *, concurrency: int | None = None) -> None:
        segment(name, "service name")
        self.name = name
        self.concurrency = concurrency
        self._handlers: dict[str | None, Handler] = {}

    def __repr__(self) -> str:
        return f"<Service {self.name}>"

    @overload
    def handler(self, function: F, /, *, name: str | None = None) -> F: ...
    @overload
    def handler(self, /, *, name: str) -> Callable[[F], F]: ...
    def handler(self, function: F | None = None, /, *, name: str | None = None) -> F | Callable[[F], F]:
        """Registers a function for messages whose `type` is `name` (default: the function's name).

        The function receives the items of the message's `args`, or the message itself if it has none, validated by
        its annotations. A `def` function runs in a thread, and an `async def` function on the event loop.
        """

        def register(function: F) -> F:
            return self._register(function, name or _name(function))

        return register if function is None else register(function)

    def default(self, function: F, /) -> F:
        """Registers the function that receives, as a whole, each message that no other handler matches."""
        return self._register(function, None)

    def _register(self, function: F, name: str | None) -> F:
        if name in self._handlers:
            raise ValueError(f"{self.name} already has a {f'handler `{name}`' if name else 'default handler'}")
        self._handlers[name] = Handler(function, name)
        return function

    def _prepare(self) -> None:
        if not self._handlers:
            raise ValueError(f"the service {self.name} has no handlers")
        for handler in self._handlers.values():
            handler.prepare()

    def _select(self, message: Any, context: Context) -> Handler:
        kind = message.get("type") if isinstance(message, dict) else None
        handler = (self._handlers.get(kind) if isinstance(kind, str) else None) or self._handlers.get(None)
        if handler is None:
            known = ", ".join(sorted(map(str, self._handlers)))
            problem = "needs a message with a `type`" if kind is None else f"has no handler `{kind}`"
            raise FinalError(f"{self.name} {problem}; its handlers are: {known}", status=404)
        return handler
