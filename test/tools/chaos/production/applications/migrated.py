"""An application that has kept its Redis or ZooKeeper client: `migrated.py redis|zookeeper ADDRESS...`."""

import contextlib
import os
import signal
import sys
import time
import uuid
from pathlib import Path

import redis
from kazoo.client import KazooClient
from kazoo.exceptions import LockTimeout, NoNodeError
from kazoo.retry import KazooRetry

protocol, *addresses = sys.argv[1:]


def record(line):
    os.write(1, f"{line}\n".encode())


def work(task, seconds, read_fence):
    """Neither client signals a loss in time, so the fencing token is read again after the work."""
    fence = read_fence()
    if fence is None:
        return "lock-lost"
    record(f"{task} begin {int(fence)}")
    time.sleep(seconds)
    record(f"{task} end finished")
    return "ok" if read_fence() == fence else "lock-lost"


def on_any_node(call):
    while True:
        try:
            return call(nodes[0])
        except redis.ResponseError as error:
            if not str(error).startswith("TRYAGAIN"):
                raise
        except (redis.ConnectionError, redis.TimeoutError):
            nodes.append(nodes.pop(0))
        time.sleep(0.1)


def with_redis(task, name, seconds):
    value = uuid.uuid4().hex

    def acquire(node):
        # An attempt without a response may have succeeded.
        return node.get(name) == value.encode() or node.lock(name, timeout=15, blocking_timeout=2).acquire(
            token=value
        )

    if not on_any_node(acquire):
        return "wait-timeout"
    result = work(task, seconds, lambda: on_any_node(lambda node: node.execute_command("FENCE", name, value)))
    with contextlib.suppress(redis.exceptions.LockNotOwnedError):
        on_any_node(lambda node: node.lock(name).do_release(value))
    return result


def with_zookeeper(task, name, seconds):
    lock = zookeeper.Lock(f"/{name}")

    def read_fence():
        with contextlib.suppress(NoNodeError):
            return zookeeper.retry(zookeeper.get, f"/{name}/{lock.node}/fence")[0]

    def clean_up():
        # kazoo leaves its node behind if it is disconnected when the wait ends.
        for node in zookeeper.get_children(f"/{name}"):
            if node.startswith(lock.prefix):
                zookeeper.delete(f"/{name}/{node}")

    try:
        return work(task, seconds, read_fence) if lock.acquire(timeout=5) else "wait-timeout"
    except LockTimeout:
        return "wait-timeout"
    finally:
        with contextlib.suppress(NoNodeError):
            zookeeper.retry(clean_up)


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
if protocol == "redis":
    password = Path(os.environ["HOLDFAST_TOKEN_FILE"]).read_text().strip()
    options = {"password": password, "ssl_ca_certs": os.environ["HOLDFAST_CA"], "socket_timeout": 2}
    nodes = [redis.from_url(f"rediss://{address}", **options) for address in addresses]
else:
    retry = {"max_tries": -1, "max_delay": 0.5}
    zookeeper = KazooClient(
        ",".join(addresses), 15, connection_retry=KazooRetry(**retry), command_retry=KazooRetry(**retry)
    )
    zookeeper.start(60)
for line in sys.stdin:
    task_id, _, lock_name, _, work_ms, *_ = line.split()
    perform = with_redis if protocol == "redis" else with_zookeeper
    record(f"{task_id} result {perform(task_id, lock_name, int(work_ms) / 1000)}")
