"""The client's exceptions, and their construction from the cluster's error responses."""

from __future__ import annotations

from typing import Any, Dict, Iterable

Json = Dict[str, Any]


class HoldfastError(Exception):
    """The cluster rejected the request, or no node responded.

    `code` is an error code of the HTTP API, or "unavailable" if no node responded. `problem` is the
    response's body, if there was one.
    """

    __module__ = "holdfast"

    def __init__(self, code: str, text: str, problem: Json | None = None) -> None:
        super().__init__(text)
        self.code = code
        self.problem: Json = problem or {}

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, str(self), self.problem), self.__dict__


class NotAcquired(HoldfastError):
    """The lock or the permits were not granted."""

    __module__ = "holdfast"


class Unavailable(HoldfastError):
    """No node served the request in time. The same call may succeed later. Its code is "unavailable"."""

    __module__ = "holdfast"


class LockLost(HoldfastError):
    """The hold can no longer be relied on. Work done under it may have run unprotected."""

    __module__ = "holdfast"


class NotRecorded(HoldfastError):
    """A run-once job returned, but its record failed or its task was cancelled. It may run again."""

    __module__ = "holdfast"


def lost_error(name: str, reason: str, problem: Json | None = None) -> LockLost:
    return LockLost("lock-lost", f"{name} is lost: {reason}", problem)


def lost_earlier_error(names: Iterable[str], problem: Json) -> LockLost:
    """Reports the locks that a named holder lost, possibly in another process."""
    text = f"{', '.join(names)} was lost, and others may have worked meanwhile"
    return LockLost("lock-lost", text, problem)


def rejection_error(problem: Json, name: str | None = None) -> HoldfastError:
    """Converts an error response or an ended claim. `name` is what an acquire requested."""
    code: str = problem.get("code") or problem.get("reason", "refused")
    if problem.get("ended", {}).get("lostHolds"):
        text = "this named holder lost its locks, and others may have worked meanwhile"
        return LockLost("lock-lost", f"{text}: call release_all() to acknowledge the loss", problem)
    if problem.get("reason") == "version" or any(each.get("unknown") for each in problem.get("errors", ())):
        text = "This call requires nodes of 0.9.0 or later. Upgrade every member."
        return HoldfastError("config-conflict", text, {**problem, "reason": "version"})
    if name is not None and problem.get("reason") == "queue-too-long":
        return NotAcquired("wait-timeout", f"{name} was not acquired: {problem.get('detail')}", problem)
    if name is None or code not in ("locked", "wait-timeout", "superseded", "deadlock"):
        return HoldfastError(code, problem.get("detail", code), problem)
    text = f"{name} was not acquired"
    if code == "deadlock" or (code == "superseded" and not problem.get("blockedBy")):
        text += f": {_printable(problem.get('detail', code))}"
    elif problem.get("blockedBy"):
        blocker = problem["blockedBy"][0]
        text += f": {_printable(blocker.get('label') or blocker['sessionRef'])} has it"
    return NotAcquired(code, text, problem)


def expect_success(response: tuple[int, Json]) -> Json:
    """Returns the body of a successful response, and raises the error of any other."""
    status, body = response
    if status >= 400:
        raise rejection_error(body)
    return body


def _printable(text: str) -> str:
    """Another client's label may contain terminal control characters."""
    return "".join(each if each.isprintable() else "\ufffd" for each in text)
