"""Tests what a request handler relies on: deadlines, try-locks and nested shared locks."""

import asyncio
import contextlib
import io
import logging
import pickle
import socket
import time

from scenario import A, B, h, other, raises, run_named_test, spawn, until, until_async, view, wait_for_queue

from holdfast import Holdfast, HoldfastError, NotAcquired, Unavailable, _acquire, _http, name_of


def test_deadline_of_a_taken_lock():
    """raises NotAcquired at the deadline, and leaves the queue"""
    held = other.lock(A).acquire()
    h.lock(B).acquire()
    with raises(NotAcquired, "wait-timeout"), h.lock(A, deadline=3):
        pass
    wait_for_queue(A, 0)
    held.release()
    assert view(A)["holders"] == []


def test_wait_limit_on_a_slow_network():
    """still names the holder"""
    other.lock(A).acquire()
    h.lock(B).acquire()
    send = _http.Pool.send

    def send_slowly(*arguments):
        response = send(*arguments)
        time.sleep(0.2)
        return response

    _http.Pool.send = send_slowly
    _acquire._QUEUED_GRACE_SECONDS *= 60  # A busy machine can stall for the usual second.
    with raises(NotAcquired, "other"), h.lock(A, wait=3):
        pass


def test_deadline_without_a_cluster():
    """raises Unavailable at the deadline instead of the timeout, on a thread and in a task"""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = Holdfast(f"http://127.0.0.1:{silent.getsockname()[1]}", timeout=3600)
        with raises(Unavailable, "deadline"), client.lock(A, deadline=0.1):
            pass
        with raises(Unavailable, "deadline"):
            client.lock(A).acquire(timeout=0.1)
        with raises(Unavailable, "deadline"):
            client.once(A, "key", print, deadline=0.1)
        with raises(Unavailable, "deadline"):
            asyncio.run(client.permits(A, deadline=0.1).acquire_async())


def test_deadline_does_not_limit_the_block():
    """keeps the hold after the deadline"""
    h.lock(B).acquire()
    with h.lock(A, deadline=2) as hold:
        assert not hold.lost.wait(2.5)


def test_unavailable():
    """is still a HoldfastError with the code that it had"""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        try:
            Holdfast(f"http://127.0.0.1:{closed.getsockname()[1]}", timeout=0.2).holders(A)
        except HoldfastError as error:
            copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), copy.code) == (Unavailable, "unavailable")


def test_acquire_returns_none():
    """returns a false value for a taken lock, but raises without the new arguments"""
    lock = h.lock(A, wait=0)
    with other.lock(A):
        assert lock.acquire(blocking=False) is None
        assert lock.acquire(timeout=0) is None
        assert lock.acquire(timeout=2) is None
        assert asyncio.run(lock.acquire_async(blocking=False)) is None
        with raises(NotAcquired):
            lock.acquire()
    assert lock.acquire(blocking=False)
    lock.release()
    assert lock.acquire(timeout=60)
    with raises(NotAcquired, "deadlock"), h.lock(B):
        h.lock(B).acquire(timeout=60)
    with raises(TypeError, "timeout="):
        lock.acquire(5)


def test_name_of():
    """takes strings and integers"""
    assert name_of(42) == name_of("42")
    with raises(TypeError, "str()"):
        name_of(b"42")
    with raises(ValueError):
        name_of("\ud800")


def read(wait=None):
    with h.lock(A, shared=True, wait=wait):
        return True


async def test_nested_shared_lock():
    """grants a nested shared lock with and without a waiting writer, but no other one"""

    async def read_async():
        async with h.lock(A, shared=True):
            return True

    async def read_in_every_form(outer):
        assert read() and read(wait=0) and spawn(outer.wrap(read)).result()
        assert await asyncio.create_task(read_async())
        h.lock([A, B], shared=True).acquire().release()
        with contextlib.ExitStack() as stack:
            stack.enter_context(h.lock(A, shared=True))
            assert read()

    with h.lock(A, shared=True) as outer:
        await read_in_every_form(outer)
        writer = spawn(lambda: other.lock(A).acquire().release())
        wait_for_queue(A)
        await read_in_every_form(outer)
        with raises(NotAcquired):
            spawn(read, 0).result()
    writer.result()


def test_cycle_inside_a_nested_shared_lock():
    """still detects a cycle through the outer hold"""

    def write():
        with other.lock(B), other.lock(A):
            pass

    with h.lock(A, shared=True):
        writer = spawn(write)
        until(lambda: view(A)["queueLength"] == 1)
        with h.lock(A, shared=True), raises(NotAcquired, "deadlock"), h.lock(B):
            pass
    writer.result()


async def test_blocked_loop():
    """serves a plain `with` and another loop while the tasks of a blocked loop fill the call queue"""

    async def work(name):
        async with h.lock(name):
            pass

    h.lock(B).acquire().release()
    tasks = [asyncio.ensure_future(work(f"{A}/{number}")) for number in range(300)]
    await asyncio.sleep(0)
    until(lambda: any(view(f"{A}/{number}")["holders"] for number in range(200)))
    with h.lock(B, wait=0):
        pass
    spawn(asyncio.run, work(B)).result()
    await asyncio.gather(*tasks)


async def test_long_queue_of_try_locks():
    """completes try-locks whose turn comes after the client's timeout, because the queue moves"""
    client, send = Holdfast(timeout=5), _http.Pool.send

    def send_slowly(pool, origin, tls, request, tick):
        time.sleep(0.2 if request.path.endswith(":acquire") else 0)
        return send(pool, origin, tls, request, tick)

    _http.Pool.send, client._nodes.can_batch = send_slowly, lambda: False
    await asyncio.gather(*(client.lock(f"{A}/{number}", wait=0).acquire_async() for number in range(480)))


async def test_waiting_for_the_enclosing_lock():
    """rejects a wrapped function or an awaited task that waits for its block's lock"""

    async def helper():
        async with h.lock(A, wait=5):
            pass

    async def gather_helpers():
        await asyncio.gather(asyncio.sleep(0), helper())

    async with h.lock(A) as hold:
        late = hold.wrap(read)
        with raises(NotAcquired, "deadlock"):
            spawn(hold.wrap(read), 5).result()
        for call in (helper, gather_helpers):
            with raises(NotAcquired, "deadlock"):
                await asyncio.create_task(call())
    assert late()


async def test_task_that_outlives_its_block():
    """lets a task wait for the lock of the block that started it, and warns once"""
    log = io.StringIO()
    logging.getLogger("holdfast").addHandler(logging.StreamHandler(log))

    async def helper():
        async with h.lock(A):
            return True

    async with h.lock(A):
        tasks = [asyncio.ensure_future(helper()) for _ in range(2)]
        await until_async(lambda: view(A)["queueLength"] == 2 and log.getvalue())
    assert await asyncio.gather(*tasks) == [True, True]
    assert log.getvalue().count("the block that started the task") == 1


async def test_readers_that_start_one_another():
    """serves a writer although each reader starts the next one, and still grants their nested calls"""
    tasks, writers = [], []

    async def crawl(page):
        async with h.lock(A, shared=True):
            if page == 0:
                writers.append(spawn(lambda: other.lock(A).acquire()))
                wait_for_queue(A)
            else:
                await tasks[page - 1]
                assert read(wait=0)
            if page < 2:
                tasks.append(asyncio.ensure_future(crawl(page + 1)))
                await until_async(lambda: len(view(A)["holders"]) + view(A)["queueLength"] == 3)

    tasks.append(asyncio.ensure_future(crawl(0)))
    await tasks[0]
    await tasks[1]
    assert view(A)["queueLength"] > 0 and not tasks[2].done()
    writers[0].result().release()
    await tasks[2]


if __name__ == "__main__":
    run_named_test(globals())
