"""Which ended holds a keepalive acknowledges. See test/conformance/rules/acknowledgments.json."""

from __future__ import annotations

from typing import Container

from ._errors import Json


def next_seen(seen: int, renewal: Json, in_use: Container[str], is_named: bool) -> int:
    """Returns the revision to send as `seen`, given the previous one and the IDs of the claims in use.

    An acknowledgment lets the cluster reassign the locks, so it stops short of every ended hold under which
    work may be running. A named holder cannot know that about its other processes.
    """
    ended = renewal.get("ended", [])
    if is_named or not ended:
        return seen
    limits: list[int] = [renewal["revision"], max(each["revision"] for each in ended)]
    limits += [each["revision"] - 1 for each in ended if each["claimId"] in in_use]
    return max(seen, min(limits))
