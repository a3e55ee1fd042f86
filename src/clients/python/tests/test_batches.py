"""Tests how concurrent acquires and releases share requests and threads, against a scripted node."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Iterator

import pytest
from mock_nodes import Handler, MockNode, until

from holdfast import Holdfast, HoldfastError, NotAcquired, _concurrency, _lock
from holdfast._call_queue import PLACES_INITIAL
from holdfast._places import Place, Places

pytestmark = pytest.mark.pure

GRANT = {"state": "held", "fence": 1, "revision": 1, "resources": [{"lock": "a"}]}


class BatchNode(MockNode):
    """Grants everything. It holds back the responses for locks under `slow/` until `gate` is set."""

    def __init__(self) -> None:
        super().__init__()
        self.gate = threading.Event()
        self.batches: list[list[Any]] = []
        self.alone: list[str] = []
        self.result: Callable[[Any], Any] = lambda _: {"status": 200, "body": GRANT}
        self.batch_fields: dict[str, Any] = {}
        self.script = self._respond

    def _respond(self, request: Handler) -> dict[str, Any]:
        if request.path == "/v1/batch":
            self.batches.append(request.body["operations"])
        elif request.path.endswith(":acquire") or request.path.startswith("/v1/claims/"):
            self.alone.append(f"{request.command} {request.path}")
        if "slow" in request.path + str(request.body):
            self.gate.wait(60)
        if request.path == "/v1/batch":
            return {"results": list(map(self.result, request.body["operations"])), **self.batch_fields}
        return {"renewAfterMs": 50_000, "leaseMs": 600_000, "due": True, "note": ""}


@pytest.fixture
def node() -> Iterator[BatchNode]:
    with BatchNode() as node:
        yield node
        node.gate.set()
        node.shutdown()


@pytest.fixture
def client(node: BatchNode) -> Iterator[Holdfast]:
    with Holdfast(node.url, timeout=60) as client:
        client.lock("first").acquire().release()
        node.alone.clear()
        yield client


async def cycle(client: Holdfast, name: str) -> None:
    async with client.lock(name):
        pass


def cycle_together(client: Holdfast, count: int) -> list[Any]:
    """Keeps the senders from starting before every task has made its call."""

    async def run() -> list[Any]:
        assert client._session is not None
        with client._session.acquires._mutex:
            tasks = [asyncio.ensure_future(cycle(client, f"lock/{each}")) for each in range(count)]
            await asyncio.sleep(0)
        return await asyncio.gather(*tasks, return_exceptions=True)

    return asyncio.run(run())


def test_a_lone_thread_sends_its_own_requests(node: BatchNode, client: Holdfast, monkeypatch: Any) -> None:
    monkeypatch.setattr(_concurrency.Workers, "submit", None)

    with client.lock("a"):
        pass

    assert (node.batches, node.alone) == ([], ["POST /v1/locks/a:acquire", "DELETE /v1/claims/s_2"])


def test_tasks_share_batches_and_need_no_worker(node: BatchNode, client: Holdfast) -> None:
    runtime = client._runtime.get()
    runtime.workers = runtime.hold_workers = None

    assert cycle_together(client, 100) == [None] * 100
    assert [len(each) for each in node.batches if each[0]["op"] == "acquire"] == [100]
    assert any(each[0]["op"] == "release" for each in node.batches)


def test_threads_share_a_batch_behind_a_request_in_flight(node: BatchNode, client: Holdfast) -> None:
    with ThreadPoolExecutor(100) as pool:
        calls = [pool.submit(client.lock(f"slow/{each}").acquire) for each in range(100)]
        until(lambda: len(node.alone) + sum(map(len, node.batches)) >= 100)
        requests = len(node.alone) + len(node.batches)
        node.gate.set()
        for each in calls:
            each.result().release()

    assert requests < 50


def test_each_operation_gets_its_own_result(node: BatchNode, client: Holdfast) -> None:
    results = {"lock/1": {"status": 423, "body": {"code": "locked"}}, "lock/2": {"status": 503, "body": {}}}
    node.result = lambda each: results.get(each.get("lock"), {"status": 200, "body": GRANT})

    outcomes = cycle_together(client, 3)

    assert outcomes[::2] == [None, None] and isinstance(outcomes[1], NotAcquired)
    assert [each for each in node.alone if "POST" in each] == ["POST /v1/locks/lock%2F2:acquire"]


def test_pauses_batches_after_a_response_that_is_not_from_a_node(node: BatchNode, client: Holdfast) -> None:
    def script(request: Handler) -> dict[str, Any]:
        # One handler serves all requests of a connection.
        omitted = "holdfast-node" if request.path == "/v1/batch" else None
        request.send_header = lambda name, value: name == omitted or Handler.send_header(request, name, value)
        return node._respond(request)

    node.script, node.batch_fields = script, {"status": 404}

    assert cycle_together(client, 4) + cycle_together(client, 4) == [None] * 8
    assert len(node.batches) == 1


def test_withdraws_a_claim_whose_retry_after_a_batch_is_rejected(node: BatchNode, client: Holdfast) -> None:
    node.batch_fields = {"status": 500}
    node.script = lambda each: {"status": 401} if each.path.endswith(":acquire") else node._respond(each)

    assert all(isinstance(each, HoldfastError) for each in cycle_together(client, 2))
    until(lambda: sorted(node.alone) == ["DELETE /v1/claims/s_2", "DELETE /v1/claims/s_3"])


def test_records_and_nested_calls_pass_stuck_acquires(node: BatchNode, client: Holdfast) -> None:
    async def flood(prefix: str) -> None:
        await asyncio.gather(*(cycle(client, f"slow/{prefix}/{each}") for each in range(32)))

    async def work(hold: Any) -> None:
        floods.extend(pool.submit(asyncio.run, flood(each)) for each in "ab")
        until(lambda: len(node.alone) > 16)
        await hold.write_async("note")
        await cycle(client, "nested")

    floods: list[Any] = []
    client._nodes.can_batch = lambda: False
    with ThreadPoolExecutor(2) as pool:
        assert asyncio.run(client.once_async("job", "key", work)).ran
        assert not any(each.done() for each in floods)
        node.gate.set()


def test_a_cancellation_waits_at_most_a_second(node: BatchNode, client: Holdfast, monkeypatch: Any) -> None:
    timeouts, wait = [], _concurrency.Completion.wait_async
    monkeypatch.setattr(
        _concurrency.Completion, "wait_async", lambda self, most: timeouts.append(most) or wait(self, most)
    )

    async def cancel() -> None:
        task = asyncio.ensure_future(cycle(client, "slow/a"))
        await asyncio.sleep(0)
        until(lambda: node.alone)
        node.is_silent = True
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
        node.is_silent = False

    asyncio.run(cancel())

    assert timeouts == [None, 1]


def test_a_call_that_wakes_early_still_waits_for_a_place(client: Holdfast) -> None:
    places = client._runtime.get().places
    others = [Place(places, float("inf"), False) for _ in range(PLACES_INITIAL)]
    assert not any(each.take() for each in others)
    call = _lock._Call(client.lock("a"), None, None, client.lock("a")._limits, places, True)

    assert call.acquisition.step() == call.acquisition.step() and call.acquisition.grant is None

    call.cancel(KeyboardInterrupt())
    for each in others:
        each.free(False)
    assert not places.queue.taken


def test_a_call_that_ends_without_its_place_leaves_the_queue() -> None:
    places = Places()
    calls = [Place(places, float("inf"), False) for _ in range(PLACES_INITIAL + 1)]
    assert [each.take() is not None for each in calls] == [False] * PLACES_INITIAL + [True]

    for each in reversed(calls):
        each.free(False)

    assert not places.queue.taken


def test_wakes_every_thread_although_some_have_stopped_waiting() -> None:
    completions = [_concurrency.Completion() for _ in range(12)]
    with ThreadPoolExecutor(12) as pool:
        assert not any(pool.map(lambda each: each.wait(0.01), completions[::3]))
        waiting = [each for index, each in enumerate(completions) if index % 3]
        waits = [pool.submit(each.wait, 60) for each in waiting]
        until(lambda: all(each._waiter for each in waiting))

        _concurrency.complete_all(completions)

        assert all(each.result(30) for each in waits)
