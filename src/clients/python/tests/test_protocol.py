"""Tests orders of events that a real cluster produces only by chance, against a scripted node."""

import asyncio
import contextlib
import sys
import threading

import pytest
from mock_nodes import MockNode, until

from holdfast import Holdfast, LockLost, OnceResult, Schedule, _session

pytestmark = pytest.mark.pure


@pytest.fixture
def node():
    with MockNode() as node:
        yield node
        node.shutdown()


@pytest.fixture
def client(node):
    with Holdfast(node.url) as client:
        yield client


def record(node, respond=lambda _: None):
    """Returns the list of later requests, each as its method, path and body."""
    requests = []
    node.script = lambda each: requests.append((each.command, each.path, each.body)) or respond(each)
    return requests


@pytest.mark.parametrize("is_revoked", [False, True])
def test_counts_a_deadline_from_the_request(node, client, monkeypatch, is_revoked):
    hold, now, jumps, is_applied = client.lock("a").acquire(), _session.now, [], threading.Event()
    monkeypatch.setattr(_session, "now", lambda: now() + sum(jumps))
    revoke = {"claimId": hold._claim, "leftMs": 100_000, "reason": "test"}

    def respond(request):
        if not request.path.endswith(":keepalive"):
            return None
        if jumps:
            is_applied.set()
            return {"status": 503}
        jumps.append(30)
        return {"leaseMs": 900_000, "revokes": [revoke]} if is_revoked else {"leaseMs": 100_000}

    node.script = respond
    until(is_applied.is_set)
    jumps.append(40)
    hold.check()
    jumps.append(30)
    with pytest.raises(LockLost):
        hold.release()


def test_resends_a_slow_request_for_a_session_once(node, client, monkeypatch):
    now, ids = _session.now, []
    monkeypatch.setattr(_session, "now", lambda: now() + 400 * len(ids))

    def respond(request):
        if request.path == "/v1/sessions":
            ids.append(request.body["sessionId"])
            return {"status": 410, "code": "session-expired"} if len(ids) == 1 else {"leaseMs": 600_000}
        return None

    node.script = respond
    with client.lock("a") as hold:
        hold.check()
    assert ids[0] != ids[1] and ids[1:] == [ids[1]] * 2


def test_acknowledges_an_ended_hold_only_after_its_release(node, client):
    hold = client.lock("a").acquire()
    ended = {"claimId": hold._claim, "reason": "revoked", "revision": 7}
    requests = record(node, lambda _: {"revision": 7, "ended": [ended]})

    def seen():
        return [body["seen"] for *_, body in requests if "seen" in body]

    until(lambda: hold.lost.is_set() and len(seen()) > 3)
    assert 7 not in seen()
    with pytest.raises(LockLost):
        hold.release()
    until(lambda: 7 in seen())


def test_acknowledges_an_earlier_end_while_a_later_one_is_in_use(node, client):
    hold = client.lock("a").acquire()
    ends = [("released", 5), (hold._claim, 7)]
    ended = [{"claimId": claim, "reason": "revoked", "revision": revision} for claim, revision in ends]
    requests = record(node, lambda _: {"revision": 9, "ended": ended})

    until(lambda: any(body.get("seen") for *_, body in requests))
    assert max(body.get("seen", 0) for *_, body in requests) == 6


def test_leaves_a_named_holders_loss_for_its_next_step(node):
    ended = {"claimId": "of-another-process", "reason": "max-hold", "revision": 7, "names": ["b"]}
    requests = record(node, lambda _: {"revision": 7, "ended": [ended]})

    def seen():
        return [body["seen"] for *_, body in requests if "seen" in body]

    with Holdfast(node.url, as_="deploy") as client, client.lock("a"):
        until(lambda: len(seen()) > 3)
        assert set(seen()) == {0}


@pytest.mark.parametrize("status", [401, 429, 500])
def test_retries_a_rejected_release(node, client, status):
    hold, responses = client.lock("a").acquire(), [{}, {"status": status, "code": "internal"}]
    node.script = lambda request: request.command == "DELETE" and responses and responses.pop()
    hold.release()
    until(lambda: not responses)


@pytest.mark.parametrize(("zone", "offset"), [("Asia/Kolkata", 19_800), ("Mars/Olympus", None)])
def test_sends_the_offset_of_a_known_zone(node, client, zone, offset):
    requests = record(node, lambda _: {"due": False, "jobKey": "k", "note": "7"})
    assert client.once("a", Schedule("@daily", zone), print) == OnceResult(False, None, "7")
    [start] = [body for _, path, body in requests if path.endswith(":start-attempt")]
    assert start["schedule"].get("utcOffsetSeconds") == (offset if sys.version_info >= (3, 9) else None)


def test_records_a_job_after_its_pending_write(node, client):
    is_recorded, order, tasks = threading.Event(), [], []

    def respond(request):
        verb = request.path.partition(":")[2]
        if verb == "note":
            is_recorded.wait(0.3)
        if verb in ("note", "report"):
            order.append(verb)
            is_recorded.set()
        return {"due": True, "note": ""}

    async def work(hold):
        tasks.append(asyncio.ensure_future(hold.write_async("row 7")))
        await asyncio.sleep(0)

    node.script = respond
    assert asyncio.run(client.once_async("a", "k", work)).ran
    assert order == ["note", "report"]


def test_releases_a_grant_that_an_interrupted_caller_never_received(node):
    def interrupt(_):
        raise KeyboardInterrupt

    requests = record(node)
    with Holdfast(node.url, on_lock=interrupt) as client:
        with contextlib.suppress(KeyboardInterrupt):
            client.lock("a").acquire()
        until(lambda: ("DELETE", "/v1/claims/s_1", {}) in requests)
