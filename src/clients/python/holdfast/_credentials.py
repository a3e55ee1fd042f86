"""The CA and the token. Their files are reloaded on change, because a process may outlive both."""

from __future__ import annotations

import contextlib
import os
import re
import ssl
from pathlib import Path
from typing import Callable

from ._classify import Reply
from ._clock import monotonic
from ._concurrency import Job, Tick, run_in_thread
from ._errors import HoldfastError
from ._signals import reraise_if_from_handler
from ._supplier import Supplier

# Checking the files costs two system calls, each of which hands the GIL to another thread.
_CHECK_SECONDS = 1.0
_LOAD_WAIT_SECONDS = 0.2  # How long a rejected keepalive waits for the token file.
_FALLBACK_SECONDS = 30.0  # How long until a JWT that a node could not verify is tried again.
_PARTIAL_CHAIN = 0x80000  # `ssl.VERIFY_X509_PARTIAL_CHAIN`, which Python names only from 3.10.
_STALE = [-1]  # Matches no modification times, so the next check reads the files again.
_BLOCK = re.compile(r"-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----([^-]*)-----END \1-----")
# An escaped line break does not end a comment, because it may be within a certificate.
_COMMENT = re.compile(r"#[^\r\n]*")
_SPACING = re.compile(r"\\+[nr]|[ \t\n\v\f\r\xa0]")
_TOKEN = re.compile(r"[!-~]+")
_BASE64 = re.compile(r"[A-Za-z0-9+/=]+")


class Credentials:
    def __init__(
        self,
        token: str | Callable[[], str] | None,
        ca: str | os.PathLike[str] | None,
        token_file: str | None,
        timeout: float,
    ) -> None:
        self._token, self._ca, self._token_file = token, ca, token_file
        self._loaded: tuple[list[int], ssl.SSLContext | None, str] | None = None
        self._system_tls: ssl.SSLContext | None = None
        self._check_at = 0.0
        self._ca_file = None if "-----BEGIN" in str(ca) else ca
        self._loading: Job[object] | None = None
        self._load_again_at = self._load_pause = 0.0  # For a load that blocks.
        self._timeout = timeout
        self._supplier = Supplier(lambda: _check_token(token(), "its result")) if callable(token) else None
        # The last two accepted tokens, newest first. One node may accept a JWT that another cannot verify.
        self._accepted = "", ""
        self._unverified = "", 0.0  # A JWT whose key a node lacks, and when to try it again.

    def prepare(self, timeout: float) -> None:
        """Gets a token function's first token, or refreshes a JWT in the background."""
        if self._supplier is None:
            return
        if self._supplier.token:
            self._supplier.maybe_refresh()
        else:
            self._supplier.refresh("", timeout)

    def tls_for(self, origin: str) -> ssl.SSLContext | None:
        if not origin.startswith("https:"):
            return None
        tls = self._current()[1]
        if tls is None:  # Loading the system's CAs is slow, so it waits until they are needed.
            tls = self._system_tls = self._system_tls or ssl.create_default_context()
        return tls

    def authenticate(self, send: Callable[[str], Reply], keepalive_tick: Tick | None) -> Reply:
        """Calls `send` with the token, which may be empty, and again if it is rejected and has changed.

        A keepalive never touches the files, because that may block.
        """
        if self._supplier is not None and not self._supplier.token:
            self._supplier.refresh("", self._timeout)
        if keepalive_tick is None and monotonic() >= self._check_at:
            self.load()
        token = self._current()[2] if self._supplier is None else self._supplier.token
        reply = self._send_or_fall_back(token, send)
        if not _blames_token(reply):
            return reply
        if self._supplier is not None:
            if reply.needs_token:
                self._supplier.refresh(token, self._timeout, keepalive_tick)
        elif keepalive_tick is None:
            self.load()
        else:
            self.expire()
            self.maybe_load_in_background(_LOAD_WAIT_SECONDS)
        fresh = self._current()[2] if self._supplier is None else self._supplier.token
        return reply if fresh == token else self._send_or_fall_back(fresh, send)

    def _send_or_fall_back(self, token: str, send: Callable[[str], Reply]) -> Reply:
        """Falls back to the last accepted JWT while a node cannot verify `token`.

        The choice is made per request, because nodes accept an expired JWT for renewals but not for acquires.
        A rejection of the fallback says nothing about `token`, so it is never returned.
        """
        fallback = next((each for each in self._accepted if each and each != token), "")
        unverified, retry_at = self._unverified
        if fallback and token == unverified and monotonic() < retry_at:
            older = self._record(fallback, send(fallback))
            if not _blames_token(older):
                return older
            fallback = ""
        reply = self._record(token, send(token))
        if reply.body.get("reason") != "jwt-key":
            return reply
        self._unverified = token, monotonic() + _FALLBACK_SECONDS
        older = self._record(fallback, send(fallback)) if fallback else reply
        return reply if _blames_token(older) else older

    def _record(self, token: str, reply: Reply) -> Reply:
        if reply.status < 300 and reply.headers and token != self._accepted[0]:
            self._accepted = token, self._accepted[0]
        return reply

    def _current(self) -> tuple[list[int], ssl.SSLContext | None, str]:
        return self._loaded or self.load()

    def maybe_load_in_background(self, wait: float = 0) -> None:
        """A blocked load keeps its thread, so the pause before another one doubles each time."""
        now, is_blocked = monotonic(), self._loading is not None and not self._loading.done.is_set()
        due = self._load_again_at if is_blocked else self._check_at
        if (self._ca_file or self._token_file) and now >= due:
            self._load_pause = 2 * self._load_pause if is_blocked else 1
            self._load_again_at = now + self._load_pause
            with contextlib.suppress(RuntimeError):  # No thread can be started.
                self._loading = run_in_thread(self.load)
                self._loading.done.wait(wait)

    def expire(self) -> None:
        """Makes the next request check the files, which may have been replaced since the last check."""
        self._check_at = 0.0

    def load(self) -> tuple[list[int], ssl.SSLContext | None, str]:
        try:
            times = [os.stat(self._token_file).st_mtime_ns] if self._token_file else []
            if self._ca_file:
                with contextlib.suppress(OSError, ValueError):  # Reading it reports the error.
                    times.append(os.stat(self._ca_file).st_mtime_ns)
            if self._loaded is None or times != self._loaded[0]:
                tls, is_current = self._read_ca()
                self._loaded = times if is_current else _STALE, tls, self._read_token()
            self._check_at = monotonic() + _CHECK_SECONDS
        except (OSError, ValueError) as error:
            reraise_if_from_handler(error)
            # The file may be half written. The next request tries again.
            if self._loaded is None:
                text = f"HOLDFAST_TOKEN or HOLDFAST_TOKEN_FILE: {error}"
                raise HoldfastError("setup", text) from None
        return self._loaded

    def renewed(self) -> Credentials:
        """Returns a copy with new TLS contexts, because one created before gevent's patch would block."""
        copy = Credentials(self._token, self._ca, self._token_file, self._timeout)
        if self._loaded is not None:  # The fallback if the files are no longer readable.
            copy._loaded = [], self._loaded[1], self._loaded[2]
        return copy

    def _read_ca(self) -> tuple[ssl.SSLContext | None, bool]:
        """Returns the last context and false while the CA is unreadable, so the token can still rotate."""
        if not self._ca:
            return None, True
        try:
            text = decode_text(Path(self._ca_file).read_bytes()) if self._ca_file else str(self._ca)
            return _trusting(text), True
        except (OSError, ValueError) as error:
            reraise_if_from_handler(error)
            if self._loaded is not None:
                return self._loaded[1], False
            source = "HOLDFAST_CA" if self._ca == os.environ.get("HOLDFAST_CA") else "the `ca` argument"
            if self._ca_file:
                source += f" points to {self._ca_file}, which"
            problem = f"cannot be read: {error}" if isinstance(error, OSError) else error
            raise HoldfastError("setup", f"{source} {problem}") from None

    def _read_token(self) -> str:
        if self._token_file:
            try:
                return _check_token(decode_text(Path(self._token_file).read_bytes()), self._token_file)
            except UnicodeError as error:
                raise ValueError(f"{self._token_file} {error}") from None
        is_given = isinstance(self._token, str) and self._token.strip()
        return _check_token(str(self._token), "the value") if is_given else ""


def _blames_token(reply: Reply) -> bool:
    """The token file is cached, so it may already have a token with other permissions or another key."""
    return reply.needs_token or reply.status == 403 or reply.body.get("reason") == "jwt-key"


def _check_token(text: str, source: str) -> str:
    if not _TOKEN.fullmatch(text.strip()):
        raise ValueError(f"{source} is not a token, which is a single word that starts with hft_")
    return text.strip()


def decode_text(content: bytes) -> str:
    """Drops a byte order mark. Rejects NUL, because UTF-16 without a mark would otherwise pass as UTF-8."""
    if 0 not in content:
        with contextlib.suppress(UnicodeDecodeError):
            return content.decode("utf-8-sig")
    raise UnicodeError("is not UTF-8 text: save it as UTF-8")


def _trusting(text: str) -> ssl.SSLContext:
    certificates = "".join(extract_certificates(text))
    if not certificates:
        raise ValueError("contains no valid PEM certificate: use the cluster's ca.crt")
    try:
        tls = ssl.create_default_context(cadata=certificates)
    except ssl.SSLError as error:
        raise ValueError(f"contains an invalid certificate ({error}): use the cluster's ca.crt") from None
    tls.verify_flags |= _PARTIAL_CHAIN  # Every certificate is a trust anchor, even an intermediate one.
    return tls


def extract_certificates(text: str) -> list[str]:
    """Returns each certificate as a well-formed PEM block. Does not check that it is valid X.509."""
    certificates = []
    for label, content in _BLOCK.findall(_COMMENT.sub("#", text)):
        body = _SPACING.sub("", content)
        # Dropping other characters too would trust a certificate that is commented out.
        if _BASE64.fullmatch(body):
            lines = "".join(body[start : start + 64] + "\n" for start in range(0, len(body), 64))
            certificates.append(f"-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
    return certificates
