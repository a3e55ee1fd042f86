"""Parses node addresses, and explains why a node did not respond."""

from __future__ import annotations

import os
import socket
import ssl
import urllib.parse
from typing import Iterable

from ._classify import Unusable
from ._errors import HoldfastError, Json
from ._http import Disconnected, NotHttp

# They have no scheme, so that an access token is never sent in plaintext to whatever listens there.
DEV_ENDPOINTS = [f"127.0.0.1:{port}" for port in (7400, 7401, 7402)]
_EXPIRED_CODE = 10
_NAME_MISMATCH_CODES = (62, 64)  # OpenSSL's verification errors for a host name and an IP address.


class Endpoints:
    """What a client knows of its addresses that stays true in the child of a fork."""

    def __init__(self, listed: list[str], is_secured: bool) -> None:
        scheme = "https" if is_secured else "http"
        self.given = list(dict.fromkeys(parse_address(each, scheme) for each in listed))
        self.members: dict[str, str] = {}  # The node ID for each advertised address.
        self.has_responded = False

    def adopt(self, members: list[Json]) -> None:
        """Ignores addresses without TLS if all given ones have it."""
        allows_plain = any(each.startswith("http:") for each in self.given)
        ids = {origin_of(each.get("http", "")): each["id"] for each in members}
        self.members = {url: ids[url] for url in ids if url and (allows_plain or url.startswith("https:"))}


def are_dev_endpoints(urls: list[str]) -> bool:
    return all(url.partition("://")[2] in DEV_ENDPOINTS for url in urls)


def are_default_endpoints(urls: list[str]) -> bool:
    return len(urls) == len(DEV_ENDPOINTS) and are_dev_endpoints(urls)


def list_endpoints(endpoints: str | Iterable[str] | None) -> list[str]:
    given = endpoints or os.environ.get("HOLDFAST_ENDPOINTS") or DEV_ENDPOINTS
    listed = (
        given.split(",") if isinstance(given, str) else list(given) if isinstance(given, Iterable) else None
    )
    if listed is None or not all(isinstance(each, str) for each in listed):
        raise TypeError(f"endpoints must be a string or a list of strings, not {endpoints!r}")
    addresses = [each.strip() for each in listed if each.strip()]
    if not addresses:
        raise HoldfastError("setup", "name at least one node, as http://10.0.3.7:7400")
    return addresses


def parse_address(text: str, scheme: str = "http") -> str:
    """Returns a node's URL. `scheme` applies to an address without one, such as `10.0.3.7:7400`."""
    try:
        parts = urllib.parse.urlsplit(text if "://" in text else f"{scheme}://{text}")
        # A number alone would be read as an IPv4 address: the port 7400 would become 0.0.28.232.
        is_host = parts.hostname and not parts.hostname.isdigit()
        if parts.scheme in ("http", "https") and is_host and parts.port != 0:
            path = parts.path.rstrip("/")
            return parts._replace(path=path[:-3] if path.endswith("/v1") else path).geturl()
    except ValueError:  # The port is not a number.
        pass
    raise HoldfastError("setup", f"{text} is no address of a node; one is http://10.0.3.7:7400")


def origin_of(url: str) -> str:
    """For a URL in a response. Returns an empty string if it is invalid."""
    try:
        return without_prefix(parse_address(url))
    except HoldfastError:
        return ""


def without_prefix(address: str) -> str:
    return "/".join(address.split("/")[:3])


def lacks_tls(error: Exception) -> bool:
    reasons = ("WRONG_VERSION_NUMBER", "record layer failure")
    return isinstance(error, ssl.SSLError) and any(reason in str(error) for reason in reasons)


def explain_failure(origin: str, error: Exception) -> tuple[str, bool]:
    """Returns a description, and whether a retry would fail in the same way."""
    if isinstance(error, Unusable):
        return str(error), error.is_permanent
    if isinstance(error, ssl.SSLCertVerificationError):
        if error.verify_code == _EXPIRED_CODE:
            return f"the certificate of {origin} has expired: renew it on that node", True
        if error.verify_code in _NAME_MISMATCH_CODES:
            return (
                f"the certificate of {origin} is for other names: use the address in the cluster file",
                True,
            )
        return (
            f"the certificate of {origin} is not trusted: set HOLDFAST_CA to the cluster's ca.crt, "
            "or write http:// if the cluster allows plain connections",
            True,
        )
    if lacks_tls(error):
        return (
            f"{origin} does not use TLS: use the endpoint {origin.replace('https:', 'http:', 1)}, "
            "or unset the access token and CA, which imply https://",
            True,
        )
    if isinstance(error, Disconnected):
        return f"{origin} closed the connection without a response, as a node's `peer` port does", False
    if isinstance(error, NotHttp):
        return f"{origin} does not speak HTTP", True
    if isinstance(error, ConnectionRefusedError):
        return "connection refused", False
    if isinstance(error, socket.gaierror):
        return f"cannot resolve {urllib.parse.urlsplit(origin).hostname}", False
    if isinstance(error, socket.timeout):
        return f"{origin} did not respond in time", False
    return f"{origin}: {error}", False
