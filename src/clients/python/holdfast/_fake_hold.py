"""A hold without a cluster, for an application's unit tests."""

from __future__ import annotations

import base64
import zlib

from ._concurrency import AwaitableEvent
from ._errors import lost_error
from ._hold import Hold
from ._loss import RELEASED, Loss


class FakeHold(Hold):
    """An exclusive hold that is valid until `lose` or its release. It excludes no other holder."""

    def __init__(self, name: str = "test", fence: int = 1, note: str = "") -> None:
        fields = base64.urlsafe_b64encode(f"test\nexclusive\n{fence}\ntest\n{name}".encode())
        body = b"hf1." + fields.rstrip(b"=")
        self.name, self.fence, self.sequencer = name, fence, f"{body.decode()}.{zlib.crc32(body):08x}"
        self.sequencers, self.notes, self.slots = {name: self.sequencer}, {name: note}, []
        self.job_key = None
        self.lost = AwaitableEvent()
        self._why, self._is_left, self._blocks = None, False, 0

    def lose(self, why: str = "a test ended it") -> None:
        if self._why is None:
            self._why = Loss(why)
            self.lost.set()

    @property
    def revocation(self) -> None:
        return None

    def write(self, text: str, name: str | None = None) -> None:
        self.check()
        self.notes[self._note_key(name)] = text

    async def write_async(self, text: str, name: str | None = None) -> None:
        self.write(text, name)

    def signed_sequencer(self, name: str | None = None) -> str:
        """Returns the unsigned sequencer."""
        self.check()
        return self.sequencer

    def release(self) -> None:
        self.__exit__(None)

    async def release_async(self) -> None:
        self.release()

    def __enter__(self) -> Hold:
        self.check()
        return self

    async def __aenter__(self) -> Hold:
        return self.__enter__()

    def __exit__(self, *error: object) -> None:
        loss = None if self._is_left else self._why
        self._is_left, self._why = True, self._why or RELEASED
        if loss is not None and error[0] is None:
            raise lost_error(self.name, loss.message)

    async def __aexit__(self, *error: object) -> None:
        self.__exit__(*error)

    def _loss(self) -> Loss | None:
        return self._why

    def _note_key(self, name: str | None) -> str:
        return name or self.name
