"""What follows the response to a request that opens a session. See test/conformance/rules/sessions.json."""

from __future__ import annotations

from typing import Literal

from ._errors import Json


def next_opening_step(
    response: tuple[int, Json], elapsed: float, *, is_resent: bool, is_replaced: bool, is_named: bool
) -> Literal["use", "resend", "restart", "new-id", "fail"]:
    """`elapsed` is in seconds since the request's first try."""
    status, body = response
    if is_replaced:  # The response may be from the old cluster.
        return "restart"
    if status >= 300:
        # A try whose response was lost may have opened a session that has ended since.
        return "new-id" if body.get("code") == "session-expired" and not is_named else "fail"
    # If little of the lease is left, the same request renews it.
    return "use" if is_resent or 2 * elapsed < body["leaseMs"] / 1000 else "resend"
