"""The CA and the token. Their files are reloaded on change, because a process may outlive both."""

from __future__ import annotations

import os
import ssl
import time

from ._errors import HoldfastError

# Checking the files costs two system calls, each of which hands the GIL to another thread.
_CHECK_SECONDS = 1.0


class Credentials:
    def __init__(self, token: str | None, ca: str | os.PathLike[str] | None, token_file: str | None) -> None:
        self._token, self._ca, self._token_file = token, ca, token_file
        self._loaded: tuple[list[int], ssl.SSLContext | None, str] | None = None
        self._system_tls: ssl.SSLContext | None = None
        self._check_at = 0.0

    def current(self, origin: str) -> tuple[ssl.SSLContext | None, str]:
        """Returns the TLS context, if `origin` needs one, and the token, which may be empty."""
        loaded = self._loaded
        _, tls, token = self.load() if loaded is None or time.monotonic() >= self._check_at else loaded
        if not origin.startswith("https:"):
            return None, token
        if tls is None:  # Loading the system's CAs is slow, so it waits until they are needed.
            tls = self._system_tls = self._system_tls or ssl.create_default_context()
        return tls, token

    def expire(self) -> None:
        """Makes the next request check the files, which may have been replaced since the last check."""
        self._check_at = 0.0

    def load(self) -> tuple[list[int], ssl.SSLContext | None, str]:
        try:
            times = [os.stat(file).st_mtime_ns for file in (self._ca, self._token_file) if file]
            if self._loaded is None or times != self._loaded[0]:
                tls = ssl.create_default_context(cafile=self._ca) if self._ca else None
                self._loaded = times, tls, self._read_token()
            self._check_at = time.monotonic() + _CHECK_SECONDS
        except (OSError, ValueError) as error:
            # The file may be half written. The next request tries again.
            if self._loaded is None:
                text = f"HOLDFAST_CA, HOLDFAST_TOKEN or HOLDFAST_TOKEN_FILE: {error}"
                raise HoldfastError("setup", text) from None
        return self._loaded

    def renewed(self) -> Credentials:
        """Returns a copy with new TLS contexts, because one created before gevent's patch would block."""
        copy = Credentials(self._token, self._ca, self._token_file)
        if self._loaded is not None:  # The fallback if the files are no longer readable.
            copy._loaded = [], self._loaded[1], self._loaded[2]
        return copy

    def _read_token(self) -> str:
        text = self._token or ""
        if self._token_file:
            with open(self._token_file, encoding="utf-8-sig") as file:
                text = file.read()
        text = text.strip()
        if not text.isascii() or len(text.split()) > 1 or (self._token_file and not text):
            source = self._token_file or "the value"
            raise ValueError(f"{source} is not a token, which is a single word that starts with hft_")
        return text
