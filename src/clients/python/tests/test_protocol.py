"""Tests orders of events that a real cluster produces only by chance, against a scripted node."""

import contextlib
import threading

import pytest
from mock_nodes import MockNode, until

from holdfast import Holdfast, LockLost, _session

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


@pytest.mark.parametrize(("number", "is_due"), [(6, False), (7, False), (8, True)])
def test_runs_only_a_higher_number(node, client, number, is_due):
    node.script = lambda _: {"note": "7", "done": False}
    assert client.once("a", number, lambda _: None).ran == is_due


def test_never_lowers_a_recorded_number(node, client):
    fields = {"note": "7", "done": False}
    requests = record(node, lambda _: fields)
    client.once("a", 8, lambda _: fields.update(note="9"))
    assert [body["note"] for _, path, body in requests if path.endswith(":note")] == ["9"]


def test_releases_a_grant_that_an_interrupted_caller_never_received(node):
    def interrupt(_):
        raise KeyboardInterrupt

    requests = record(node)
    with Holdfast(node.url, on_lock=interrupt) as client:
        with contextlib.suppress(KeyboardInterrupt):
            client.lock("a").acquire()
        until(lambda: ("DELETE", "/v1/claims/s_1", {}) in requests)
