"""Keeps a bearer token out of pickles, which end up in caches, queues and files."""

from typing import Never, Self


class Token:
    """Can be copied, and passed to the processes of `multiprocessing`, whose pickles only cross a pipe."""

    def __init__(self, text: str) -> None:
        # Most programs never need this module, which is slow to load.
        from multiprocessing.reduction import ForkingPickler

        ForkingPickler.register(Token, lambda token: (Token, (token.text,)))
        self.text = text

    def __deepcopy__(self, memo: object) -> Self:
        return self

    def __reduce__(self) -> Never:
        raise TypeError("a pickle of a client with `token` would contain the token; use `token_file` instead")
