"""The clients and helpers of a test that conftest.py runs in a process of its own, as `FILE NAME`.

`A` and `B` are lock names that no other process uses.
"""

import asyncio
import contextlib
import inspect
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from holdfast import Holdfast

PREFIX = f"scenario-{os.getpid()}/"
A, B = PREFIX + "a", PREFIX + "b"
h, other = Holdfast(lock_delay=0, label="h"), Holdfast(lock_delay=0, label="other")


def view(name):
    return other._nodes.request("GET", f"/v1/locks/{name}")[1]


def until(condition):
    while not condition():
        time.sleep(0.02)


async def until_async(condition):
    while not condition():
        await asyncio.sleep(0.02)


def wait_for_queue(name, length=1):
    until(lambda: view(name)["queueLength"] == length)


def revoke(name):
    claim_id = view(name)["holders"][0]["claimId"]
    assert other._nodes.request("POST", f"/v1/claims/{claim_id}:revoke", {"reason": "test"})[0] < 300


def spawn(work, *arguments):
    return ThreadPoolExecutor(1).submit(work, *arguments)


@contextlib.contextmanager
def raises(error_type, text=""):
    try:
        yield
    except error_type as error:
        assert text in f"{getattr(error, 'code', '')} {error}", error
    else:
        raise AssertionError(f"{error_type.__name__} was not raised")


def run_named_test(tests):
    test = tests[sys.argv[1]]
    asyncio.run(test()) if inspect.iscoroutinefunction(test) else test()
