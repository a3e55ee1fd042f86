"""The shop's endpoint that charges a customer: `POST /customers/{id}`."""

import os
import signal
import threading
import urllib.parse
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from holdfast import Hold, Holdfast, LockLost, NotAcquired, Unavailable, name_of

holdfast = Holdfast(label="shop")


def handle(customer_id: str) -> int:
    try:
        with holdfast.lock(f"customers/{name_of(customer_id)}", deadline=0.5) as hold:
            charge(customer_id, hold)
    except NotAcquired:  # Another request has this customer.
        return 409
    except (Unavailable, LockLost):
        return 503
    return 200


def charge(customer_id: str, hold: Hold) -> None:
    url = f"{os.environ['BACKEND_URL']}/charges/{name_of(customer_id)}?fence={hold.fence}"
    urllib.request.urlopen(url, b"", timeout=60).close()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        folder, _, encoded_id = self.path.rpartition("/")
        self.send_response(handle(urllib.parse.unquote(encoded_id)) if folder == "/customers" else 404)
        self.end_headers()


class Server(ThreadingHTTPServer):
    daemon_threads = False  # Closing the server waits for the running requests.
    request_queue_size = 128


with Server(("127.0.0.1", int(os.environ.get("PORT", "8080"))), Handler) as server:
    signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
    server.serve_forever()
holdfast.shutdown()
