"""Scripted nodes on loopback."""

import contextlib
import http.server
import json
import math
import threading
import time

from holdfast._nodes import Nodes, SessionNodes


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        node, status = self.server, 200
        self.body = json.loads(self.rfile.read(int(self.headers["content-length"])) or "{}")
        if self.path.endswith(":keepalive"):
            node.renewals.append(self.connection)
            status = node.status
        if node.is_silent:
            self.rfile.read()
            return
        grant = {"sessionRef": "s", "revision": 1, "leaseMs": 60_000, "renewAfterMs": 10}
        grant.update(state="held", fence=1, resources=[{"lock": "a"}])
        if self.path == "/v1/cluster":
            grant["clusterId"] = "c"
        grant.update(node.script(self) or {})
        body = json.dumps({**grant, "keepAliveNodes": node.size, "detail": "No leader."}).encode()
        self.send_response_only(grant.get("status", status))
        self.send_header("holdfast-node", node.url)
        self.send_header("content-length", str(len(body)))
        for header in node.headers.items():
            self.send_header(*header)
        self.end_headers()
        with contextlib.suppress(OSError):
            self.wfile.write(body)
        node.responses += 1

    do_GET = do_DELETE = do_POST

    def log_message(self, *_):
        pass


class MockNode(http.server.ThreadingHTTPServer):
    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.renewals = []  # The connection of each.
        self.responses = 0
        self.script = lambda request: None  # May return more fields for the response, such as `status`.
        self.headers = {}
        self.size, self.status, self.is_silent = 3, 200, False
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def count_open(self):
        return sum(each.fileno() >= 0 for each in set(self.renewals))


@contextlib.contextmanager
def mock_cluster(count, token=None):
    mocks = [MockNode() for _ in range(count)]
    nodes = Nodes([each.url for each in mocks], token, None, None)
    transport_of(nodes).discover_at = math.inf
    yield nodes, mocks
    nodes.close()
    for each in mocks:
        each.shutdown()
        each.server_close()


def transport_of(nodes):
    return nodes._routing.get().transport


def connect_all(nodes):
    """Does not depend on a quiet moment."""
    for url in nodes._endpoints.given:
        nodes._routing.get().discovery.identify(url)


def until(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, "the test hangs"
        time.sleep(0.005)


def renew(nodes, times=1, stop=lambda: False):
    for _ in range(times):
        assert SessionNodes(nodes).keep_alive("/v1/s:keepalive", {}, 60, stop, lambda *_: None)[0] == 200
        until(
            lambda: not transport_of(nodes).table.ranked(lambda each: each.query and not each.query.is_over)
        )
