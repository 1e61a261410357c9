"""Lets several copies of this package, vendored or reloaded, work together in one process."""

import sys
from typing import Any, cast

# Not in `sys.modules`, which reloaders purge. A change that makes a shared object incompatible needs another number.
_registry: dict[str, Any] = vars(sys).setdefault("_troupe_shared_1", {})


def share[T](name: str, value: T) -> T:
    """Returns the value that the first copy registered under this name."""
    return cast(T, _registry.setdefault(name, value))


def shared[C: type](kind: C) -> C:
    """Makes all copies use one class. For exceptions nothing else works, because `except` ignores metaclasses."""
    return share(kind.__name__, kind)


def extends(kind: object, base: type) -> bool:
    """Like `issubclass`, but also accepts the `base` of a copy that does not share it."""
    module = ["troupe", base.__module__.rpartition(".")[2]]
    return isinstance(kind, type) and any(
        each is base or (each.__name__ == base.__name__ and each.__module__.split(".")[-2:] == module)
        for each in kind.__mro__
    )
