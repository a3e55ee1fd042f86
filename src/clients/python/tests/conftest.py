"""Runs each test in a process of its own, because tests patch modules, handle signals and count threads.

The processes share a temporary cluster and run ahead concurrently, since most of their time is spent waiting.
The cluster needs a built checkout: `npm run build`. Tests marked `pure` get neither a process nor a cluster.
"""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from holdfast.testing import dev_cluster

PACKAGE = Path(__file__).resolve().parents[1]
COMMAND = ["node", str(PACKAGE.parents[2] / "bin" / "holdfast.js")]
HANG_SECONDS = 180
# On a slow machine, this test's batches fill the node's queue, which then rejects the other tests' requests.
EXCLUSIVE = ("test_many_waiters",)


@pytest.fixture(scope="session", autouse=True)
def processes(request):
    """Maps each selected test to the future of its process."""
    items = [item for item in request.session.items if not item.get_closest_marker("pure")]
    if not items:
        yield {}
        return
    with dev_cluster(COMMAND, nodes=3) as endpoints, ThreadPoolExecutor(8) as pool:
        environment = {**os.environ, "HOLDFAST_ENDPOINTS": ",".join(endpoints), "PYTHONPATH": str(PACKAGE)}

        def run(item, earlier):
            wait(earlier)
            assert '__name__ == "__main__"' in item.path.read_text(), "the file does not call its tests"
            command = [sys.executable, "-B", str(item.path), item.name]
            return subprocess.run(
                command, env=environment, capture_output=True, text=True, timeout=HANG_SECONDS
            )

        futures = {}
        for item in sorted(items, key=lambda each: each.name in EXCLUSIVE):
            futures[item] = pool.submit(run, item, list(futures.values()) if item.name in EXCLUSIVE else [])
        yield futures
        for future in futures.values():
            future.cancel()


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    if pyfuncitem.get_closest_marker("pure"):
        return None
    process = pyfuncitem.funcargs["processes"][pyfuncitem].result()
    output = process.stdout + process.stderr
    if process.returncode != 0 or output:
        pytest.fail(f"exit code {process.returncode}\n{output}", pytrace=False)
    return True
