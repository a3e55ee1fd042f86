"""Encodes IDs for lock names. The cases are in test/conformance/rules/names.json."""

from __future__ import annotations

import hashlib
import re

_LENGTH_MAX = 200
_HASH_LENGTH = 32
# A segment must not be "." or "..", and a name must not start with "_".
_SPECIAL = re.compile(rb"\A[._]|[^A-Za-z0-9@._-]")


def name_of(text: str | int) -> str:
    """Encodes any string, such as a customer ID or a path, as one segment of a lock name.

    Different strings give different segments, and simple IDs are unchanged. The result equals that of
    `nameOf` in the TypeScript client: `holdfast.lock(f"customers/{name_of(customer_id)}")`.
    """
    if isinstance(text, bool) or not isinstance(text, (str, int)):
        raise TypeError(
            f"text must be a string or an integer, not {type(text).__name__}: convert it with str()"
        )
    data = (text if isinstance(text, str) else str(int(text))).encode()
    name = _SPECIAL.sub(lambda match: b"~%02X" % match[0][0], data).decode()
    if len(name) <= _LENGTH_MAX:
        return name or "~"
    start = re.sub(r"~.?\Z", "", name[: _LENGTH_MAX - _HASH_LENGTH - 2])
    return f"{start}~-{hashlib.sha256(data).hexdigest()[:_HASH_LENGTH]}"
