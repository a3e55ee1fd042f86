"""Validates the arguments of the public API, and converts them to the HTTP API's fields."""

from __future__ import annotations

import hashlib
import inspect
import math
import numbers
import unicodedata
import urllib.parse
from datetime import timedelta
from typing import Any, Callable, Iterable, Mapping, NamedTuple, SupportsFloat, TypeVar, Union, cast

from ._errors import Json

Duration = Union[float, timedelta]
Resource = Union[str, Mapping[str, Any]]
T = TypeVar("T")


class Target(NamedTuple):
    """What a Lock requests."""

    path: str
    fields: Json
    names: list[str]
    lock_names: frozenset[str]  # Trimmed, and without semaphores.
    is_campaign: bool = False
    is_standby: bool = False  # A long wait is expected, and raises no alert.
    schedule: Json | None = None  # Lets a standby supersede those that wait for an earlier scheduled time.
    overdue_after_ms: int | None = None  # Set for a monitored job.
    keeps_error: bool = False
    create_reporter: Callable[[Any, Target], Any] | None = None  # Gives each acquire its Reporter.

    @property
    def name(self) -> str:
        return ", ".join(self.names)

    @property
    def subject(self) -> Json:
        """The field that replaces `path` in a batch."""
        return (
            {} if "resources" in self.fields else {"lock" if self.lock_names else "semaphore": self.names[0]}
        )

    def monitored(self, overdue_after: Duration | None) -> Target:
        ms = milliseconds("overdue_after", overdue_after)
        if ms is None:
            return self
        if not 1000 <= ms <= 400 * 86_400_000:
            raise ValueError("overdue_after must be from 1 second to 400 days")
        if len(self.names) != 1 or not self._exclusive():
            raise ValueError("overdue_after requires a single exclusive lock")
        return self._replace(overdue_after_ms=ms)

    def conflicts_with(self, other: Target) -> bool:
        return not self.lock_names.isdisjoint(other._exclusive()) or not other.lock_names.isdisjoint(
            self._exclusive()
        )

    @property
    def shared_locks(self) -> frozenset[str]:
        return self.lock_names - self._exclusive()

    def _exclusive(self) -> set[str]:
        resources = self.fields.get("resources") or [
            {**self.fields, "lock": name} for name in self.lock_names
        ]
        return {trim(each["lock"]) for each in resources if "lock" in each and each.get("mode") != "shared"}


class Limits(NamedTuple):
    """How long a call may take, in seconds. None means no limit."""

    wait: float | None  # For the lock, once a node has queued the claim.
    deadline: float | None = None  # For the whole acquisition.

    def after(self, elapsed: float) -> Limits:
        wait, deadline = (None if each is None else max(0, each - elapsed) for each in self)
        return Limits(wait, deadline)


def lock_target(name: str | Iterable[Resource], shared: bool, fields: Json) -> Target:
    mode = "shared" if shared else None
    if isinstance(name, str):
        name = normalize("name", name)
        fields = without_none({**fields, "mode": mode})
        return Target(f"{lock_path(name)}:acquire", fields, [name], frozenset([trim(name)]))
    if isinstance(name, (bytes, bytearray)) or not isinstance(name, Iterable):
        raise TypeError(f"name must be a string or a list of resources, not {type(name).__name__}")
    unique: dict[object, Json] = {}
    for index, each in enumerate(name):
        resource = _parse_resource(each, mode or "exclusive")
        # A lock that is listed twice in the same mode counts once.
        key = (resource["lock"], resource.get("mode", "exclusive")) if "lock" in resource else index
        unique.setdefault(key, resource)
    resources = list(unique.values())
    locks = frozenset(trim(each["lock"]) for each in resources if "lock" in each)
    fields = without_none({**fields, "resources": resources})
    return Target("/v1/claims", fields, [resource_name(each) for each in resources], locks)


def semaphore_target(name: str, fields: Json) -> Target:
    name = normalize("name", name)
    return Target(f"/v1/semaphores/{quote(name)}:acquire", without_none(fields), [name], frozenset())


def _parse_resource(resource: Resource, mode: str) -> Json:
    if isinstance(resource, str):
        return {"lock": normalize("name", resource), "mode": mode}
    if not isinstance(resource, Mapping):
        raise TypeError(f"a resource must be a string or a dict, not {type(resource).__name__}")
    return {
        key: normalize(key, value) if key in ("lock", "semaphore") else value
        for key, value in resource.items()
    }


def resource_name(resource: Json) -> str:
    return str(resource.get("lock") or resource.get("semaphore", ""))


def normalize(argument: str, name: str) -> str:
    """macOS decomposes accented letters. Both forms are the same name."""
    if not isinstance(name, str):
        raise TypeError(f"{argument} must be a string, not {type(name).__name__}")
    return unicodedata.normalize("NFC", name)


def trim(name: str) -> str:
    """The cluster ignores whitespace around each segment of a name."""
    return "/".join(segment.strip() for segment in name.split("/"))


def named_session_id(name: str) -> str:
    return "as." + hashlib.sha256(name.encode()).hexdigest()[:40]


def quote(name: str) -> str:
    return urllib.parse.quote(name, safe="")


def lock_path(name: str) -> str:
    return f"/v1/locks/{quote(name)}"


def check_type(argument: str, value: object, expected: type, description: str) -> None:
    """Accepts None, which selects an argument's default."""
    if value is not None and not isinstance(value, expected):
        raise TypeError(f"{argument} must be {description}, not {type(value).__name__}")


def seconds(argument: str, duration: Duration | None) -> float | None:
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if duration is True:  # It reads as "wait indefinitely", but would mean one second.
        raise TypeError(f"{argument} must be a number of seconds or a timedelta, not True")
    check_type(argument, duration, numbers.Number, "a number of seconds or a timedelta")
    value = None if duration is None else float(cast(SupportsFloat, duration))
    if value is not None and math.isnan(value):
        raise ValueError(f"{argument} must not be NaN")
    return value


def milliseconds(argument: str, duration: Duration | None) -> int | None:
    value = seconds(argument, duration)
    if value is not None and math.isinf(value):
        raise ValueError(f"{argument} must be finite")
    return None if value is None else int(value * 1000)


def metadata_field(metadata: Mapping[str, str] | None) -> dict[str, str] | None:
    check_type("metadata", metadata, Mapping, "a dict of strings")
    return None if metadata is None else dict(metadata)


def without_none(fields: Json) -> Json:
    return {key: value for key, value in fields.items() if value is not None}


def check_finished(result: T, coroutine_remedy: str) -> T:
    """Rejects the result of a function whose body has not run yet, and would run without the lock."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(f"The coroutine would run after the lock is released. {coroutine_remedy}")
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("The generator would run after the lock is released. Consume it inside the function.")
    return result
