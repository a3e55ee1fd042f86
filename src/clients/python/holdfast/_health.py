"""The cluster check behind `Holdfast.health`."""

from __future__ import annotations

import dataclasses

from ._errors import HoldfastError, expect_success
from ._nodes import Nodes

_TIMEOUT_SECONDS = 2


@dataclasses.dataclass(frozen=True)
class Health:
    ok: bool
    reason: str | None = None  # Why `ok` is false.

    def __bool__(self) -> bool:
        return self.ok


def check_health(nodes: Nodes) -> Health:
    try:
        view = expect_success(nodes.fetch_view(_TIMEOUT_SECONDS))
    except HoldfastError as error:
        return Health(False, str(error))
    return Health(True) if "leader" in view else Health(False, "the cluster has no leader")
