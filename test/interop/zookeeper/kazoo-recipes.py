"""Kazoo's own recipes, unchanged. Prints what came out, in the same words with every server: kazoo-recipes.py HOSTS."""

import multiprocessing
import os
import signal
import sys
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, LockTimeout
from kazoo.recipe.watchers import ChildrenWatch, DataWatch

hosts = sys.argv[1]


def client(**options):
    zk = KazooClient(hosts=hosts, timeout=6, **options)
    zk.start(timeout=30)
    return zk


class Room:
    """Counts who is inside at the same time."""

    def __init__(self):
        self.inside, self.most, self.done = (multiprocessing.Value("i", 0) for _ in range(3))

    def visit(self):
        with self.inside.get_lock():
            self.inside.value += 1
            self.most.value = max(self.most.value, self.inside.value)
        time.sleep(0.02)
        with self.inside.get_lock():
            self.inside.value -= 1
            self.done.value += 1


def worker(recipe, room, rounds):
    zk = client()
    for _ in range(rounds):
        with recipe(zk):
            room.visit()
    zk.stop()


def race(title, recipe, people=4, rounds=5):
    room = Room()
    processes = [multiprocessing.Process(target=worker, args=(recipe, room, rounds)) for _ in range(people)]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    print(title, room.done.value, "rounds, at most", room.most.value, "inside")


class ByHand:
    """The lock of ZooKeeper's own documentation: a numbered node, and a watch on the one before it."""

    def __init__(self, zk):
        self.zk = zk
        zk.ensure_path("/r/by-hand")

    def __enter__(self):
        self.path = self.zk.create("/r/by-hand/lock-", ephemeral=True, sequence=True)
        while True:
            names = sorted(self.zk.get_children("/r/by-hand"))
            place = names.index(self.path.rpartition("/")[2])
            if place == 0:
                return
            changed = threading.Event()
            if self.zk.exists("/r/by-hand/" + names[place - 1], watch=lambda event: changed.set()):
                changed.wait()

    def __exit__(self, *error):
        self.zk.delete(self.path)


def refused(act):
    try:
        return act()
    except KazooException as error:
        return type(error).__name__


def locks(zk):
    race("Lock:", lambda zk: zk.Lock("/r/lock", str(os.getpid())))
    race("WriteLock:", lambda zk: zk.WriteLock("/r/write"))
    race("By hand:", ByHand)
    one, two, three = (zk.Semaphore("/r/semaphore", name, max_leases=2) for name in ("one", "two", "three"))
    print("Semaphore:", one.acquire(), two.acquire(), three.acquire(blocking=False), sorted(one.lease_holders()))
    one.release()
    print("after a release:", three.acquire(timeout=9))
    two.release()
    three.release()
    held, other = zk.Lock("/r/busy", "first"), zk.Lock("/r/busy", "second")
    held.acquire()
    print("a second try:", other.acquire(blocking=False))
    try:
        other.acquire(timeout=0.5)
    except LockTimeout:
        print("a second wait: LockTimeout")
    waiting = threading.Thread(target=other.acquire)
    waiting.start()
    while len(held.contenders()) < 2:
        time.sleep(0.05)
    print("contenders:", held.contenders())
    held.release()
    waiting.join()
    print("then:", other.is_acquired, held.contenders())
    other.release()


def readers(zk):
    one, two, writer = zk.ReadLock("/r/rw"), zk.ReadLock("/r/rw"), zk.WriteLock("/r/rw")
    print("readers:", one.acquire(timeout=9), two.acquire(timeout=9), "writer:", writer.acquire(blocking=False))
    one.release()
    two.release()
    print("writer:", writer.acquire(timeout=9), "reader:", one.acquire(blocking=False))
    writer.release()


def dies():
    client().Lock("/r/dead", "dies").acquire()
    os.kill(os.getpid(), signal.SIGKILL)


def deaths(zk):
    process = multiprocessing.Process(target=dies)
    process.start()
    process.join()
    lock = zk.Lock("/r/dead", "next")
    print("a killed holder:", lock.contenders(), "the next one:", lock.acquire(timeout=30), lock.contenders())
    lock.release()


def elections(zk):
    led = []
    zk.Election("/r/election", "me").run(led.append, "me")
    print("Election:", led)


def nodes(zk):
    zk.ensure_path("/r/nodes/inner")
    print("set:", zk.set("/r/nodes", b"one").version, "wrong version:", refused(lambda: zk.set("/r/nodes", b"two", version=0)))
    print("get:", zk.get("/r/nodes")[0], "children:", sorted(zk.get_children("/r/nodes")), zk.exists("/r/nodes").numChildren)
    print("not empty:", refused(lambda: zk.delete("/r/nodes")), "twice:", refused(lambda: zk.create("/r/nodes")))
    print("nowhere:", refused(lambda: zk.create("/r/none/a")), refused(lambda: zk.get("/r/none")), zk.exists("/r/none"))
    zk.create("/r/nodes/mine", b"\x00\xff", ephemeral=True)
    print("below one of a session:", refused(lambda: zk.create("/r/nodes/mine/a")), zk.get("/r/nodes/mine")[0])
    print("owner:", zk.exists("/r/nodes/mine").owner_session_id == zk.client_id[0])
    named = [zk.create("/r/nodes/n-", sequence=True)[:-10] for _ in range(2)]
    print("numbered:", named, sorted(zk.get_children("/r/nodes")) == sorted(zk.get_children("/r/nodes", include_data=True)[0]))
    other = client()
    other.create("/r/nodes/other", ephemeral=True)
    other.stop()
    print("after its session:", zk.exists("/r/nodes/other"))


def watches(zk):
    seen = []
    zk.ensure_path("/r/watched")
    DataWatch(zk, "/r/watched", lambda data, stat: seen.append(data))
    ChildrenWatch(zk, "/r/watched", lambda names: seen.append(names))

    def wait(count):
        for _ in range(200):
            if len(seen) >= count:
                return
            time.sleep(0.05)

    for act in (lambda: zk.set("/r/watched", b"new"), lambda: zk.create("/r/watched/a"), lambda: zk.delete("/r/watched/a")):
        count = len(seen)
        act()
        wait(count + 1)
    print("watched:", seen)


if __name__ == "__main__":
    zk = client()
    for part in (nodes, watches, locks, readers, elections, deaths):
        part(zk)
    zk.stop()
