"""Recognizes exceptions that an application's signal handler raised in the middle of the client's code.

A handler for SIGALRM often raises TimeoutError, which is also what a socket raises. The client must not
mistake it for a failed request, and retry.
"""

from __future__ import annotations


def reraise_if_from_handler(error: BaseException) -> None:
    if is_from_handler(error):
        raise error


def is_from_handler(error: BaseException) -> bool:
    """A handler is the only function that receives its caller's frame from the interpreter."""
    entry = error.__traceback__
    while entry is not None and entry.tb_next is not None:
        caller, entry = entry.tb_frame, entry.tb_next
        if entry.tb_frame.f_globals.get("__package__") == __package__:
            continue
        for value in list(entry.tb_frame.f_locals.values()):
            if value is caller or (type(value) is tuple and len(value) >= 2 and value[-1] is caller):
                return True
    return False
