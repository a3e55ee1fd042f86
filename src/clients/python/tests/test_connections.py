"""Tests connections that break, and addresses that drop packets."""

import contextlib
import contextvars
import socket
import sys

import pytest
from mock_nodes import mock_cluster, transport_of

from holdfast import Unavailable, _call, _lookup
from holdfast._addresses import State
from holdfast._concurrency import Job
from holdfast._places import Submission

pytestmark = pytest.mark.pure


@contextlib.contextmanager
def black_hole():
    """Yields an address whose accept queue is full, so that the kernel ignores new connections."""
    with socket.create_server(("127.0.0.2", 0), backlog=0) as listener:
        address = listener.getsockname()
        with socket.create_connection(address):
            yield address


@pytest.mark.skipif(sys.platform != "linux", reason="it needs Linux's loopback addresses and accept queue")
def test_resends_to_another_address_than_the_one_that_is_being_dialed(monkeypatch):
    with mock_cluster(1) as (nodes, [node]), black_hole() as dead:
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", each) for each in (dead, node.server_address)]
        monkeypatch.setattr(_lookup, "_resolve", lambda *_: found)
        dialed, connect = [], socket.socket.connect_ex
        monkeypatch.setattr(socket.socket, "connect_ex", lambda s, to: dialed.append(to) or connect(s, to))
        nodes._endpoints.given = ["http://balancer.invalid:1"]
        nodes._reset()
        table = transport_of(nodes).table
        table.was_quiet = True
        table.at("http://balancer.invalid:1").state = State.REJECTING  # As after a rotation.

        assert nodes.request("GET", "/v1/locks/a")[0] == 200

        assert dialed[:2] == [dead, node.server_address]


@pytest.mark.parametrize(("timeout", "obeys"), [(2, False), (60, True)])
def test_a_new_client_skips_the_advised_pause_only_if_it_is_short_of_time(monkeypatch, timeout, obeys):
    pauses, failures = [], [{"status": 503, "code": "no-leader", "retryAfterMs": 500}]
    monkeypatch.setattr(_call.Call, "_sleep", lambda _, seconds: pauses.append(seconds))
    with mock_cluster(3) as (nodes, mocks):
        for node in mocks:
            node.script = lambda _: failures.pop() if failures else None

        assert nodes.request("GET", "/v1/locks/a", timeout=timeout)[0] == 200

        assert [pause >= 0.5 for pause in pauses] == [obeys]


@pytest.mark.parametrize("serves_others", [False, True])
def test_a_timeout_fails_the_jobs_behind_it_only_if_no_other_request_is_served(serves_others):
    with mock_cluster(1) as (nodes, [node]):
        nodes._timeout = 1

        def script(request):
            if not request.path.endswith("/rejected"):
                return None
            if serves_others:
                nodes.request("GET", "/v1/locks/other", timeout=30)
            return {"status": 503, "code": "overloaded"}

        node.script = script
        queued = Job(lambda: nodes.request("GET", "/v1/locks/queued", timeout=30))
        with pytest.raises(Unavailable):
            nodes.request("GET", "/v1/locks/rejected")

        contextvars.Context().run(queued.run)

        with contextlib.nullcontext() if serves_others else pytest.raises(Unavailable):
            assert queued.wait()[0] == 200


def test_reports_that_a_silently_resent_request_may_still_succeed():
    with mock_cluster(1) as (nodes, [node]):
        nodes.request("GET", "/v1/locks/a")

        def drop(request):
            node.script = lambda _: {"status": 401}
            request.connection.shutdown(socket.SHUT_RDWR)
            request.end_headers = lambda: None

        node.script = drop

        assert nodes.request("POST", "/v1/claims", {}, submission=Submission(None))[1]["mayStillSucceed"]
