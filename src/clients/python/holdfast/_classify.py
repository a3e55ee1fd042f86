"""The only place that interprets a response for routing."""

from __future__ import annotations

import enum
import json
from typing import NamedTuple

from ._errors import Json
from ._http import Response
from ._signals import reraise_if_from_handler

# These statuses say nothing about the request. 502 and 504 come from a proxy without a live node.
_TRANSIENT = (408, 502, 503, 504)


class Verdict(enum.Enum):
    NOT_NODE = enum.auto()  # A proxy's own response, or one to a wrong path. The outcome is unknown.
    OTHER_CLUSTER = enum.auto()  # The request had no effect.
    REDIRECT = enum.auto()
    RETRYABLE = enum.auto()
    FINAL = enum.auto()


class Reply(NamedTuple):
    verdict: Verdict
    status: int
    headers: dict[str, str]
    body: Json
    cluster_id: str  # Empty if the node has reported none.
    needs_token: bool  # Another token may succeed, also at an authenticating proxy.

    @property
    def term(self) -> int:
        term = self.headers.get("holdfast-term", "")
        return int(term) if term.isdecimal() else 0

    @property
    def is_proxied(self) -> bool:
        return "holdfast-revision" not in self.headers

    @property
    def is_permanent(self) -> bool:
        """Whether the endpoint seems misconfigured, so that every retry would fail in the same way."""
        if self.verdict is Verdict.NOT_NODE:
            return self.status not in _TRANSIENT
        return self.body.get("code") == "tls-required"


class Unusable(OSError):
    """The response is not from a node of this cluster, so only its status and cluster ID are kept."""

    def __init__(self, url: str, reply: Reply) -> None:
        self.status, self.cluster_id = reply.status, reply.cluster_id
        self.is_permanent = reply.is_permanent
        if reply.verdict is not Verdict.NOT_NODE:
            text = "belongs to another cluster"
        elif has_prefix(url) and reply.status in (404, 405):
            text = f"responded with {reply.status}, so its path is probably wrong"
            text += ": remove the path, unless a gateway requires one"
        else:
            text = f"responded with {reply.status}, but is not a Holdfast node"
        super().__init__(f"{url} {text}")


def has_prefix(url: str) -> bool:
    return url.count("/") > 2


def classify(response: Response, cluster_id: str, is_prefixed: bool) -> Reply:
    """`cluster_id` is empty while it is unknown."""
    status, headers = response.status, response.headers
    needs_token = status == 401
    if not headers.get("holdfast-node"):
        if status == 307 and "location" in headers:  # A gateway's redirect, such as from http to https.
            kept = {"location": headers["location"], "holdfast-node": ""}
            return Reply(Verdict.REDIRECT, status, kept, {}, "", False)
        return Reply(Verdict.NOT_NODE, status, {}, {}, "", needs_token)
    parsed = _parse(response.body)
    body = parsed or {}
    reported = headers.get("holdfast-cluster", "")
    if body.get("code") == "wrong-cluster" or (cluster_id and reported and reported != cluster_id):
        return Reply(Verdict.OTHER_CLUSTER, status, {}, {}, reported, False)
    if is_prefixed and (status == 405 or (status == 404 and "missing" not in body)):
        # Such a 404 must not pass for the end of a session.
        return Reply(Verdict.NOT_NODE, status, {}, {}, "", False)
    if status == 307:
        verdict = Verdict.REDIRECT
    elif status in _TRANSIENT or parsed is None or body.get("code") == "tls-required":
        verdict = Verdict.RETRYABLE
    else:
        verdict = Verdict.FINAL
    return Reply(verdict, status, headers, body, reported, needs_token)


def _parse(text: bytes) -> Json | None:
    try:
        body = json.loads(text.decode())
    except ValueError as error:
        reraise_if_from_handler(error)
        return None
    return body if isinstance(body, dict) else None
