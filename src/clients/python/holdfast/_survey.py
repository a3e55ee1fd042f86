"""Collects the cluster IDs that the configured endpoints report. See test/conformance/rules/clusters.json."""

from __future__ import annotations

from ._endpoints import are_default_endpoints

# How many times in a row an endpoint must report another cluster. A load balancer may have stray backends.
_CONFIRMATIONS = 16


class Survey:
    """Each endpoint's reports may come from a thread of its own."""

    def __init__(self) -> None:
        self.ids: dict[str, str] = {}  # The latest, by endpoint.
        self._counts: dict[str, int] = {}
        self._seen: set[str] = set()

    def record(self, origin: str, reported: str, current_id: str) -> bool:
        """Returns true if the endpoint must be queried again. `current_id` is empty while it is unknown."""
        self.ids[origin], self._counts[origin] = reported, self._counts.get(origin, 0) + 1
        self._seen.add(reported)
        return current_id not in ("", reported) and self._counts[origin] < _CONFIRMATIONS

    def successor(self, current_id: str) -> str | None:
        """Returns the cluster to adopt, once all queries have ended. All responses must agree on it."""
        is_new = len(self._seen) == 1 and current_id not in self._seen
        return next(iter(self._seen)) if is_new and max(self._counts.values()) >= _CONFIRMATIONS else None


def has_majority(given: list[str], silent: list[str]) -> bool:
    """Returns true if the endpoints that are not silent decide the cluster.

    Any two such sets share an endpoint, so clients with the same list cannot choose different clusters. Of
    the default endpoints, a single node has only one.
    """
    margin = len(given) - 2 * len(silent)
    return margin > 0 or (margin == 0 and given[0] not in silent) or are_default_endpoints(given)


def describe_mismatch(ids: dict[str, str]) -> str | None:
    """Returns None unless two endpoints report different clusters."""
    origins = {reported: origin for origin, reported in ids.items()}
    if len(origins) < 2:
        return None
    return " and ".join(f"{origin} of {reported}" for reported, origin in origins.items())
