"""The fallback to the last accepted JWT, against a mock node that cannot verify the new one."""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from holdfast import Holdfast
from holdfast._supplier import Supplier

ACCEPTED = 200, {"holders": [], "revision": 1}
responses = {"old": ACCEPTED, "new": (503, {"code": "no-leader", "reason": "jwt-key"})}
has_fallen_back, may_continue = threading.Event(), threading.Event()


class Node(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        token = self.headers["holdfast-token"]
        if self.path.endswith("/overtaking") and token == "old":
            has_fallen_back.set()
            may_continue.wait()
        status, body = responses[token] if self.path.startswith("/v1/locks/") else (404, {})
        content = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("holdfast-node", "n1")
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_):
        pass


def test_retries_if_another_request_finds_the_new_jwt_unverified_first():
    node = ThreadingHTTPServer(("127.0.0.1", 0), Node)
    threading.Thread(target=node.serve_forever, daemon=True).start()
    token = "old"
    client = Holdfast(f"http://127.0.0.1:{node.server_port}", token=lambda: token)
    client.holders("a")
    token = "new"
    responses["old"] = 401, {"code": "unauthenticated", "reason": "expired"}
    overtaking = threading.Thread(target=client.holders, args=["overtaking"], daemon=True)
    refresh = Supplier.refresh

    def refresh_and_be_overtaken(supplier, *arguments):
        Supplier.refresh = refresh
        supplier.refresh(*arguments)
        overtaking.start()
        has_fallen_back.wait()
        responses["new"] = ACCEPTED

    Supplier.refresh = refresh_and_be_overtaken

    assert not client.holders("a")
    may_continue.set()
    overtaking.join()


if __name__ == "__main__":
    globals()[sys.argv[1]]()
