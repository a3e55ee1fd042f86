"""Nothing that blocks may keep a client from renewing its lease, or from reporting a loss."""

import contextlib
import logging
import os
import socket
import sys
import time

import pytest
from mock_nodes import MockNode, mock_cluster, renew, transport_of, until

from holdfast import Holdfast, _credentials, _keepalive, _lookup
from holdfast._concurrency import run_in_thread
from holdfast._lapse import RenewalHistory

pytestmark = pytest.mark.pure


@pytest.fixture
def block():
    """A function that writes to a full pipe until the test ends."""
    reader, writer = os.pipe()

    def write(*_, **__):
        with contextlib.suppress(BrokenPipeError):
            os.write(writer, bytes(1 << 21))

    yield write
    os.close(reader)


@pytest.fixture
def blocked_log(block):
    logging.getLogger("holdfast").addFilter(block)
    yield
    logging.getLogger("holdfast").removeFilter(block)


def finish(work):
    job = run_in_thread(work)
    until(job.done.is_set)
    return job.wait()


@pytest.mark.parametrize("variable", ["HOLDFAST_TOKEN_FILE", "HOLDFAST_CA"])
def test_renews_while_a_file_blocks_and_reads_its_replacement(variable, tmp_path, monkeypatch):
    file = tmp_path / "file"
    file.write_text("old")
    monkeypatch.setenv(variable, str(file))
    monkeypatch.setattr(_credentials, "_CHECK_SECONDS", 0)
    monkeypatch.setattr(_credentials, "_trusting", str)
    with mock_cluster(1) as (nodes, _):
        file.unlink()
        os.mkfifo(file)
        finish(lambda: renew(nodes, 5))

        file.unlink()
        file.write_text("new")
        until(lambda: renew(nodes) or "new" in transport_of(nodes).credentials._loaded)


def test_renews_while_name_lookups_block(block, monkeypatch):
    with mock_cluster(1) as (nodes, [node]):
        known = socket.getaddrinfo("127.0.0.1", node.server_port, type=socket.SOCK_STREAM)
        monkeypatch.setitem(_lookup._last_known, ("known.invalid", 1), known)
        monkeypatch.setattr(socket, "getaddrinfo", block)
        monkeypatch.setattr(_keepalive, "hedge_seconds", lambda left: 0.1 if left > 59.95 else 5)
        nodes._endpoints.given = ["http://new.invalid:1", "http://known.invalid:1"]
        nodes._reset()
        finish(lambda: renew(nodes))


def test_renews_at_another_node_while_the_token_function_blocks(block, blocked_log, monkeypatch):
    tokens = ["first"]
    monkeypatch.setattr(_keepalive, "hedge_seconds", lambda _: 0.1)
    with mock_cluster(2, lambda: tokens.pop() if tokens else block()) as (nodes, [rejecting, _]):
        rejecting.status = 401
        finish(lambda: renew(nodes))


def test_calls_a_failed_token_function_again_while_the_log_blocks(blocked_log):
    tokens = iter(["first", "not a token", "second"])
    with mock_cluster(1, lambda: next(tokens)) as (nodes, _):
        renew(nodes)
        supplier = transport_of(nodes).credentials._supplier
        finish(lambda: [supplier.refresh("first", 60) for _ in range(2)])
        assert supplier.token == "second"


def test_reports_every_loss_while_the_log_and_the_state_hook_block(block, blocked_log):
    node, kinds = MockNode(), []
    client = Holdfast(node.url, on_lock=lambda event: kinds.append(event.kind), on_state=block)
    holds = [client.lock(name).acquire() for name in "ab"]
    node.status = 410
    until(lambda: all(each.lost.is_set() for each in holds) and kinds.count("lost") == 2)
    client.close()


def test_renews_and_sets_lost_while_the_lock_hook_blocks(block):
    node = MockNode()
    client = Holdfast(node.url, on_lock=lambda event: event.kind == "lost" and block())
    first, second = [client.lock(name).acquire() for name in "ab"]
    first.lose("a test")
    node.renewals.clear()
    until(lambda: len(node.renewals) > 3)
    node.status = 410
    until(second.lost.is_set)
    client.close()


def test_a_renewal_that_waits_for_the_gil_only_writes_and_reads(tmp_path, monkeypatch):
    (tmp_path / "token").write_text("token")
    monkeypatch.setenv("HOLDFAST_TOKEN_FILE", str(tmp_path / "token"))
    monkeypatch.setattr(_credentials, "_CHECK_SECONDS", 0)
    calls = []

    def profile(_, event, function):
        name = function.__name__ if event == "c_return" else ""
        if name.startswith(("start_", "stat", "settimeout", "send", "recv", "write", "read")):
            calls.append(name)
            time.sleep(0.3)
            until(lambda: node.responses == 2)

    with mock_cluster(2) as (nodes, [node, _]):
        nodes.request("POST", "/v1/sessions", {})
        until(lambda: node.responses == 1)
        transport_of(nodes).discover_at = 0
        sys.setprofile(profile)
        try:
            renew(nodes)
        finally:
            sys.setprofile(None)
    assert calls == ["write", "read"]


def test_explains_a_lapse_by_repeated_stalls():
    history = RenewalHistory(0)
    for start in (0, 5, 10):
        history.wake_at = start + 1
        history.record_wake(start + 5)
    assert "GIL" in history.explain(15)
    assert "GIL" not in history.explain(100)
