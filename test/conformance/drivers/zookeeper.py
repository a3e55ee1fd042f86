"""The driver for kazoo's Lock behind `holdfast bridge zookeeper` (../README.md).

The arguments are the command that starts the bridge. Each request runs on its own thread.
"""

import json
import os
import subprocess
import sys
import threading

from kazoo.client import KazooClient, KazooState

output = threading.Lock()


def emit(**message):
    with output:
        print(json.dumps(message), flush=True)


class Driver:
    def __init__(self):
        self.bridge, self.client, self.holds, self.starting = None, None, {}, threading.Lock()

    def open(self, request):
        self.timeout = request["ttlMs"] / 1000
        return {"features": ["position", "failover"]}

    def connect(self):
        """Starts the bridge on first use, because `open` must not contact the cluster."""
        with self.starting:
            if self.client is None:
                command = [*sys.argv[1:], "127.0.0.1:0", "--timeout", "30s"]
                self.bridge = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
                address = self.bridge.stdout.readline().split()[-1].decode()
                self.client = KazooClient(address, timeout=self.timeout)
                self.client.add_listener(self.handle_state)
                self.client.start(timeout=30)
            return self.client

    def handle_state(self, state):
        # kazoo asks applications to stop their work when the connection is suspended.
        if state != KazooState.CONNECTED:
            holds, self.holds = self.holds, {}
            for hold_id in holds:
                emit(event="lost", id=hold_id)

    def acquire(self, request):
        client = self.connect()
        lock = client.Lock("/" + request["resources"][0]["lock"])
        lock.acquire()
        self.holds[request["id"]] = lock
        return {"fence": int(client.get(f"{lock.path}/{lock.node}/fence")[0])}

    def check(self, request):
        return {"held": request["hold"] in self.holds}

    def release(self, request):
        self.holds.pop(request["hold"]).release()

    def handle(self, request):
        try:
            response = getattr(self, request["op"])(request) or {}
        except Exception as error:
            response = {"error": "other", "message": repr(error)}
        emit(id=request["id"], **response)


def main():
    driver = Driver()
    for line in sys.stdin:
        threading.Thread(target=driver.handle, args=(json.loads(line),), daemon=True).start()
    if driver.bridge is not None:
        driver.bridge.terminate()
    os._exit(0)


main()
