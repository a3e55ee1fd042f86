"""Tests what is specific to `divide` in Python. test/conformance has the rules for all clients."""

import asyncio
import os
import signal
import sys
import time

from scenario import A, B, h, other, raises, run_named_test, until_async, view

from holdfast import Holdfast, HoldfastError


async def test_cancellation():
    """cancels each callback once, and keeps its lock until its cleanup has ended"""
    steps, may_end = [], asyncio.Event()

    async def keys():
        return ["a"]

    async def work(key, _):
        steps.append(key)
        try:
            await asyncio.Event().wait()
        finally:
            steps.append("cancelled")
            await may_end.wait()
            steps.append("cleaned up")

    task = asyncio.ensure_future(h.divide_async(A, keys, work))
    await until_async(lambda: steps)
    task.cancel()
    await until_async(lambda: len(steps) == 2 and not other.holders(f"{A}/workers"))
    task.cancel()
    await asyncio.sleep(0.1)
    assert not task.done() and view(f"{A}/keys/a")["state"] == "held"

    may_end.set()
    await asyncio.wait([task])

    assert task.cancelled() and steps == ["a", "cancelled", "cleaned up"]
    assert view(f"{A}/keys/a")["state"] == "free"


def test_signal_handler():
    """returns after a signal handler's shutdown, during which a callback can still take locks"""
    signal.signal(signal.SIGTERM, lambda *_: h.begin_shutdown())
    steps = []

    def work(key, hold):
        os.kill(os.getpid(), signal.SIGTERM)
        hold.lost.wait()
        with h.lock(B):
            steps.append(key)

    h.divide(A, ["a"], work)

    assert steps == ["a"] and h.shutdown() and view(f"{A}/keys/a")["state"] == "free"


def test_keyboard_interrupt():
    """raises KeyboardInterrupt only after its callbacks have returned"""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    states = []

    def work(key, hold):
        os.kill(os.getpid(), signal.SIGINT)
        hold.lost.wait()
        time.sleep(0.2)
        states.append(view(hold.name)["state"])

    with raises(KeyboardInterrupt):
        h.divide(A, ["a"], work)

    assert states == ["held"] and view(f"{A}/keys/a")["state"] == "free"


def test_exit_while_stopping():
    """keeps a stopping callback's lock although an exception leaves the event loop"""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    keys, states = ["a"], []

    def work(_, hold):
        keys.clear()
        hold.lost.wait()
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(0.5)
        states.append(view(hold.name)["state"])

    with raises(SystemExit):
        h.divide(A, lambda: keys, work, refresh=0.1)

    assert states == ["held"]


async def test_own_cancellation():
    """reports work that raises CancelledError by itself as failed"""
    failures = []

    async def work(*_):
        raise asyncio.CancelledError

    task = asyncio.ensure_future(h.divide_async(A, ["a"], work, on_error=lambda key, _: failures.append(key)))
    await until_async(lambda: failures)

    assert await h.shutdown_async() and await task is None and set(failures) == {"a"}


def test_shutdown_before_keys():
    """returns at a shutdown although its first keys never arrive"""
    assert h.divide(A, lambda: h.begin_shutdown() or time.sleep(600), print) is None


def test_wrong_use():
    """rejects a string or numbers as keys, and a named holder"""
    for keys in ("abc", range(3)):
        with raises(TypeError, "keys must be a list of strings"):
            h.divide(A, keys, print)
    with raises(HoldfastError, "named holder"):
        Holdfast(as_="x").divide(A, ["a"], print)


if __name__ == "__main__":
    run_named_test(globals())
