"""Keeps a forked child from acting as its parent's host: it gets neither the host's sockets nor its signals."""

import contextlib
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from typing import NoReturn

from troupe._context import current

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)

count = 0
"""The number of forks that led to this process. It is cheaper to compare than the process id."""

sockets: dict[object, tuple[int, os.stat_result]] = {}
"""The descriptor and identity of each open connection of a host."""

_listeners: list[Callable[[], object]] = []
_replaced: dict[int, Callable[..., object] | int] = {}
_forking = threading.local()


def process() -> tuple[int, int]:
    """Identifies this process. A fork in C code skips the hooks, and a process id can be reused, so it takes both."""
    return os.getpid(), count


@contextlib.contextmanager
def on_stop_signal(listener: Callable[[], object]) -> Iterator[None]:
    """Calls `listener` for each SIGTERM and SIGINT. Does nothing outside the main thread."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    if not _listeners:
        for number in STOP_SIGNALS:
            # `loop.add_signal_handler` would also report the signals of children, which share its wakeup descriptor.
            _replaced[number] = signal.signal(number, _notify) or signal.SIG_DFL
            if sys.platform != "win32":
                signal.siginterrupt(number, False)
    _listeners.append(listener)
    try:
        yield
    finally:
        if listener in _listeners:
            _listeners.remove(listener)
            if not _listeners:
                for each, handler in _replaced.items():
                    signal.signal(each, handler)


def can_be_interrupted() -> bool:
    """Returns whether SIGINT can raise an exception in this thread."""
    return threading.current_thread() is threading.main_thread() and not _listeners


def _notify(*_: object) -> None:
    for listener in _listeners:
        listener()


def exit_child(error: BaseException | None) -> NoReturn:
    """Ends a child that has left the handler which forked it, with the status that the interpreter would use."""
    status = 1
    try:
        if error is None:
            status = 0
        elif not isinstance(error, SystemExit):
            traceback.print_exception(error)
        elif error.code is None or isinstance(error.code, int):
            status = (error.code or 0) & 0xFF
        else:
            print(error.code, file=sys.stderr)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(status)


def _before_fork() -> None:
    # A child that is terminated at once must not receive the signal while it still has its parent's handlers.
    if _listeners or current.get(None) is not None:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)


def _unblock() -> None:
    if (mask := vars(_forking).pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _in_child() -> None:
    global count
    count += 1
    try:
        if hasattr(_forking, "mask"):
            _reset_signals()
        _release_sockets()
    finally:
        _unblock()


def _reset_signals() -> None:
    _listeners.clear()
    # The child's own children keep the signal handlers that it installs.
    current.set(None)
    signal.set_wakeup_fd(-1)
    if callable(signal.getsignal(signal.SIGTERM)):
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
    if callable(signal.getsignal(signal.SIGINT)):
        signal.signal(signal.SIGINT, signal.default_int_handler)


def _release_sockets() -> None:
    """Lets the node see at once that the parent has died. The numbers stay in use, because objects still own them."""
    while sockets:
        descriptor, identity = sockets.popitem()[1]
        with contextlib.suppress(OSError), open(os.devnull, "rb") as null:
            if os.path.samestat(os.fstat(descriptor), identity):
                os.dup2(null.fileno(), descriptor, inheritable=False)


if sys.platform != "win32":
    os.register_at_fork(before=_before_fork, after_in_parent=_unblock, after_in_child=_in_child)
