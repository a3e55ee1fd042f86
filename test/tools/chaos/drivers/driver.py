"""A program for `npm run chaos` that uses the Python client. It works under locks that programs in other languages take, too.

Each line that it writes is a use of the resource, which is answered with a line, or the time for which it believed that it had a lock. It
ends when its standard input does.
"""
import json
import random
import sys
import time

from holdfast import Holdfast, HoldfastError


def now():
    """The clock that all processes of this machine share, in milliseconds."""
    return time.monotonic() * 1000


def use(grip, read):
    """What was read, or None when the resource refuses the fence."""
    print(json.dumps({"use": dict(grip, read=read)}), flush=True)
    line = sys.stdin.readline()
    if not line:
        raise EOFError
    return json.loads(line)["value"]


def work(lock, grip):
    begun = held = now()
    read = None
    try:
        for _ in range(random.randint(1, 6)):
            looked = now()
            lock.check()
            held = looked
            answer = use(grip, read)
            read = answer if read is None else None
            time.sleep(random.random() / 50)
    finally:
        print(json.dumps({"held": dict(grip, **{"from": begun, "to": held})}), flush=True)


def main(ttl_ms, *names):
    with Holdfast(ttl=int(ttl_ms) / 1000, lock_delay=0.2, label="python") as holdfast:
        while True:
            name, shared = random.choice(names), random.random() < 0.3
            try:
                with holdfast.lock(name, wait=2, shared=shared) as lock:
                    work(lock, {"name": name, "mode": "shared" if shared else "exclusive", "fence": lock.fence})
            except HoldfastError as error:
                if error.code not in ("locked", "wait-timeout", "lock-lost", "unavailable"):
                    raise
            time.sleep(random.random() / 20)


try:
    main(*sys.argv[1:])
except EOFError:
    pass
