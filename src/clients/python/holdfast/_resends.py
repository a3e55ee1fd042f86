"""Which overdue requests are resent while their first try stays open.

See test/conformance/rules/resends.json.
"""

from __future__ import annotations

import re

from ._errors import Json

SLOW_SECONDS = 0.25  # Separates prompt responses from slow ones.
RESEND_AFTER_SECONDS = 0.5  # How long a short try may take if the cluster was quiet before.
OPEN_TRIES_MAX = 3  # A request's tries in flight. Two of five nodes may hang.

# Lists are excluded, because they can be slow at a healthy node.
_SINGLE_READ = r"/v1/(cluster$|(claims|sessions|locks|semaphores)/)"
_ACQUIRE_ROUTE = r"/v1/(claims|(locks|semaphores)/.+:acquire)$"
_CLAIM_ROUTE = r"/v1/claims/([^:]+)(:(note|start-attempt|report|sign))?$"
_SESSION_ROUTE = r"/v1/sessions/([^:]+)(:keepalive)?$"
_NUMBERED_ID = r"[0-9a-f]{16}_\d+$"


def may_resend(method: str, path: str, body: Json, held: float) -> bool:
    """Whether the request is short, and does no harm by arriving after its duplicate.

    The cluster rejects a numbered claim forever once it has ended. Any other claim's ID, and a named
    holder's session, can be used again.
    """
    route = path.partition("?")[0]
    if held > 0 or method == "GET":
        return held == 0 and bool(re.match(_SINGLE_READ, route))
    if claim := re.match(_CLAIM_ROUTE, route):
        return bool(re.match(_NUMBERED_ID, claim[1]))
    if re.match(_ACQUIRE_ROUTE, route):
        return bool(re.match(_NUMBERED_ID, body.get("claimId", "")))
    if session := re.match(_SESSION_ROUTE, route):
        return not session[1].startswith("as.")
    return route == "/v1/sessions" and "sessionId" in body and not body["sessionId"].startswith("as.")
