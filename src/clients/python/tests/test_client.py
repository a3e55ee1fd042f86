"""Tests what is specific to the Python client. test/conformance has the rules for all clients."""

import asyncio
import contextlib
import contextvars
import gc
import io
import itertools
import logging
import os
import pickle
import random
import resource
import signal
import socket
import sys
import threading
import time
import warnings
import weakref
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

from scenario import (
    PREFIX,
    A,
    B,
    h,
    other,
    raises,
    revoke,
    run_named_test,
    spawn,
    until,
    until_async,
    view,
    wait_for_queue,
)

from holdfast import (
    Holdfast,
    HoldfastError,
    Leader,
    LockLost,
    NotAcquired,
    NotRecorded,
    _clock,
    _http,
    testing,
)
from holdfast.fencing import FenceError, FenceGuard


def test_connections():
    """reuses its connections"""
    opened = []
    h.lock(A).acquire().release()
    sys.addaudithook(
        lambda event, _: opened.append(threading.get_ident()) if event == "socket.connect" else None
    )
    for _ in range(30):
        h.lock(A).acquire().release()
    # Other threads probe and poll, and do so more often on a slow machine.
    assert opened.count(threading.get_ident()) < 10, opened


async def test_many_waiters():
    """serves 1,000 waiting tasks with a bounded number of threads and sockets"""
    resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
    logging.root.addHandler(logging.NullHandler())  # The block starts its own waiters, which logs a warning.

    async def read():
        async with h.lock(A, shared=True) as hold:
            return hold.fence

    async with h.lock(B):
        async with h.lock(A):
            tasks = [asyncio.ensure_future(read()) for _ in range(1000)]
            # A task that has failed would otherwise look like a hang.
            await until_async(lambda: view(A)["queueLength"] == 1000 or any(each.done() for each in tasks))
            assert threading.active_count() < 30
        assert len(set(await asyncio.gather(*tasks))) == 1000
    assert view(A)["state"] == "free"


def test_no_descriptors():
    """renews its lease when the process has no file descriptors left"""
    client = Holdfast()
    with client.lock(A) as hold:
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
        before, descriptors = client._session.lease.until, []
        while client._session.lease.until == before and not hold.lost.wait(0.2):
            with contextlib.suppress(OSError):
                while True:
                    descriptors.append(os.dup(0))
        for descriptor in descriptors:
            os.close(descriptor)
        hold.check()


async def test_blocked_loop():
    """renews while the event loop is blocked, and withholds a grant that was revoked meanwhile"""
    client = Holdfast(ttl=12, lock_delay=0)
    blocker = other.lock(A).acquire()
    waiter = asyncio.ensure_future(client.lock(A).acquire_async())
    await until_async(lambda: client._session and client._session.poller._queued)
    await asyncio.sleep(0)
    blocker.release()
    until(lambda: not client._session.poller._queued)
    revoke(A)
    until(lambda: client._session._ended)
    with raises(LockLost):
        await waiter
    async with other.lock(A):
        pass


async def test_cancellation():
    """leaves no claim behind, whenever and however often a task is cancelled"""
    inside = []

    async def work():
        async with h.lock(A):
            assert not inside
            inside.append(1)
            try:
                await asyncio.sleep(0.001)
            finally:
                inside.pop()

    async def cancel_randomly():
        for _ in range(15):
            task = asyncio.ensure_future(work())
            for _ in range(random.randint(1, 3)):
                await asyncio.sleep(random.random() * 0.03)
                task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    await asyncio.gather(*(cancel_randomly() for _ in range(8)))
    async with other.lock(A):
        assert not h._session._claims and not h._session.is_over


def test_interrupt():
    """leaves the queue when a waiting thread is interrupted"""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with other.lock(A):
        spawn(lambda: (wait_for_queue(A), signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)))
        with raises(KeyboardInterrupt), h.lock(A):
            pass
        wait_for_queue(A, 0)


async def test_outage():
    """fails all queued tasks after one timeout when no node responds"""
    client, sent = Holdfast(), []
    async with client.lock(A):
        pass

    def refuse(pool, origin, tls, request, tick):
        sent.append(request.path)
        if request.path.endswith(":acquire"):
            # After a quick failure, queued tasks would rightly use the last moments of their timeouts.
            time.sleep(1)
        raise ConnectionRefusedError

    _http.Pool.send = refuse
    client._nodes._timeout = client._runtime.get().timeout = 1
    tasks = [client.lock(f"{A}/{number}").acquire_async() for number in range(200)]
    errors = await asyncio.gather(*tasks, return_exceptions=True)
    assert {error.code for error in errors} == {"unavailable"}
    assert len({path for path in sent if path.endswith(":acquire")}) < 100


async def test_deadlock():
    """rejects nested locks in opposite order, on threads and in tasks"""

    def cross():
        with other.lock(B), other.lock(A):
            pass

    with h.lock(A):
        crossing = spawn(cross)
        wait_for_queue(A)
        with raises(NotAcquired, "deadlock"), h.lock(B):
            pass
    crossing.result()
    async with h.lock(A):
        crossing = spawn(cross)
        wait_for_queue(A)
        with raises(NotAcquired, "deadlock"):
            async with h.lock(B):
                pass
    crossing.result()


def test_no_false_deadlock():
    """waits instead of reporting a deadlock if another thread can release the hold"""

    def cross():
        with other.lock(B), other.lock(A):
            pass

    def suspended():
        with h.lock(A):
            yield

    def in_generator():
        generator = suspended()
        next(generator)
        return generator.close

    def in_stack():
        stack = contextlib.ExitStack()
        stack.enter_context(h.lock(A))
        return stack.close

    for take in (in_generator, in_stack, lambda: h.lock(A).acquire().release):
        with h.lock(PREFIX + "outer"):
            release, crossing = take(), spawn(cross)
            wait_for_queue(A)
            spawn(lambda release=release: (wait_for_queue(B), release()))
            with h.lock(B):
                crossing.result()


def test_abandoned_generator():
    """releases the hold of a generator that is garbage collected"""

    def suspended():
        with h.lock(A):
            yield

    next(suspended())
    gc.collect()
    assert view(A)["state"] == "free"


def test_closed_client_is_freed() -> None:
    """is garbage collected after a close with an unreleased hold"""
    client = Holdfast()
    references = weakref.ref(client.lock(A).acquire()), weakref.ref(client._nodes)
    with contextlib.redirect_stderr(io.StringIO()) as stderr:
        client.close()
    assert A in stderr.getvalue()
    del client
    until(lambda: gc.collect() >= 0 and all(each() is None for each in references))


def test_hold_outlives_closed_client() -> None:
    """keeps each thread's own hold of a lock after a close"""
    client = Holdfast()
    lock = client.lock(A, shared=True)
    with ThreadPoolExecutor(1) as pool:
        first = pool.submit(lock.acquire).result()
        second = lock.acquire()
        with contextlib.redirect_stderr(io.StringIO()):
            client.close()
        assert (pool.submit(lambda: lock.lost).result(), lock.lost) == (first.lost, second.lost)
    with raises(LockLost):
        lock.release()


async def test_async_api():
    """awaits writes, releases and losses"""
    client = Holdfast(ttl=12, lock_delay=0)
    hold = await client.lock(A).acquire_async()
    await hold.write_async("row 1")
    await hold.release_async()
    with raises(LockLost, "revoked"):
        async with client.lock(A) as hold:
            assert hold.note == "row 1" and not await hold.lost.wait_async(0)
            revoke(A)
            async with other.lock(A):
                assert hold.lost.is_set()
            await hold.lost


async def test_named_waiters():
    """cancels a named holder's waiting tasks, and serves more of them than it has long polls"""
    named = Holdfast(as_=PREFIX, ttl=60)

    async def use():
        async with named.permits(B, capacity=6):
            pass

    def queue_length():
        return other._nodes.request("GET", f"/v1/semaphores/{B}")[1]["queueLength"]

    with other.lock(A), other.permits(B, 6, capacity=6):
        waiter = asyncio.ensure_future(named.lock(A).acquire_async())
        await until_async(lambda: view(A)["queueLength"] == 1)
        waiter.cancel()
        await until_async(lambda: view(A)["queueLength"] == 0)
        tasks = [asyncio.ensure_future(use()) for _ in range(6)]
        await until_async(lambda: queue_length() == 6)
    await asyncio.gather(*tasks)
    assert view(A)["state"] == "free"
    await named.release_all_async()


async def test_decorator():
    """locks each call of a decorated function, and rejects generators"""
    lock = h.lock(A, wait=timedelta(minutes=1), max_hold=timedelta(hours=1))

    @lock
    def plain(number):
        return number, view(A)["state"]

    @lock
    async def awaited():
        return view(A)["state"]

    assert (plain(1), await awaited(), plain.__name__) == ((1, "held"), "held", "plain")
    with raises(TypeError, "generator"):
        lock(lambda: (yield))
    with raises(TypeError, "coroutine"):
        lock(lambda: awaited())()
    assert view(A)["state"] == "free"


def test_acquire_and_release():
    """acquires and releases explicitly, on any thread"""
    lock = h.lock(A, metadata={"job": "7"})
    hold = lock.acquire()
    assert view(A)["holders"][0]["metadata"] == {"job": "7"}
    spawn(lock.release).result()
    hold.release()
    assert view(A)["state"] == "free"
    with raises(RuntimeError, "already released"):
        lock.release()


def test_arguments():
    """names the argument that has a wrong type"""
    for argument, call in {
        "name": lambda: h.lock(42),
        "a resource": lambda: h.lock([42]),
        "wait": lambda: h.lock(A, wait="60s"),
        "count": lambda: h.permits(A, "2"),
        "ttl": lambda: Holdfast(ttl="15s"),
        "endpoints": lambda: Holdfast(7400),
        "on_lock": lambda: Holdfast(on_lock=test_decorator),
        "key": lambda: h.once(A, 1.5, print),
    }.items():
        with raises(TypeError, f"{argument} must be"):
            call()


def test_pickle():
    """pickles its errors"""
    for error_type in (HoldfastError, NotAcquired, LockLost, FenceError):
        error = pickle.loads(pickle.dumps(error_type("code", "text", {"a": 1})))
        assert (type(error), error.code, str(error), error.problem) == (error_type, "code", "text", {"a": 1})


async def test_hook():
    """reports waits, grants, releases and losses in each caller's context, even if the hook raises"""
    request, events, records = contextvars.ContextVar("request"), [], []

    def hook(event):
        events.append((request.get(), event.kind))
        raise ValueError

    async def handle(name, **options):
        request.set(name)
        async with client.lock(A, **options) as hold:
            await until_async(lambda: ("second", "waiting") in events)
            if options:
                hold.lose("a test")
                await until_async(lambda: ("second", "lost") in events)

    logging.getLogger("holdfast").addFilter(records.append)
    client = Holdfast(on_lock=hook)
    first = asyncio.ensure_future(handle("first"))
    await until_async(lambda: events)
    with raises(LockLost):
        await asyncio.gather(first, handle("second", max_hold=600))
    assert [kind for name, kind in events if name == "first"] == ["granted", "released"]
    assert [kind for name, kind in events if name == "second"] == ["waiting", "granted", "lost"]
    until(lambda: f"{A} is lost: a test" in [record.getMessage() for record in records])


async def test_once():
    """runs a job once per key or rising number, and again after a failure"""
    assert [h.once(A, key, lambda _: 7).ran for key in ("mon", "tue", "mon")] == [True, True, False]
    with raises(ZeroDivisionError):
        h.once(A, "wed", lambda _: 1 / 0)
    assert (await h.once_async(A, "wed", lambda _: asyncio.sleep(0, 7))).result == 7
    assert [h.once(B, number, id).note for number in (5, 3, 6)] == ["5", "5", "6"]
    assert h.once(A, "thu", lambda hold: hold.write("row 7")).note == "row 7"
    with raises(HoldfastError, "invalid"):
        h.once(A, 1, id)


async def test_once_async_discounts_other_cancellations():
    """records a job that runs during its task's cleanup, or that survives a timeout or a failed subtask"""
    if sys.version_info < (3, 11):
        return

    async def fail():
        raise KeyError

    async def work(_):
        with raises(TimeoutError):
            async with asyncio.timeout(0):
                await asyncio.Event().wait()
        with raises(Exception):
            async with asyncio.TaskGroup() as group:
                group.create_task(fail())

    async def swallow_cancellation(_):
        asyncio.current_task().cancel()
        with raises(asyncio.CancelledError):
            await asyncio.sleep(0)

    async def work_until_cancelled(hold):
        await work(hold)
        await swallow_cancellation(hold)

    with raises(NotRecorded):
        await h.once_async(A, "k", work_until_cancelled)
    assert [(await h.once_async(A, "k", work)).ran for _ in range(2)] == [True, False]


def test_named_once():
    """runs a job once among parallel clients of one named holder"""
    clients = [Holdfast(as_=PREFIX, ttl=60) for _ in range(3)]
    jobs = [spawn(each.once, A, "key", lambda _: wait_for_queue(f"{A}%23once", 2)) for each in clients]
    assert sorted(job.result().ran for job in jobs) == [False, False, True]
    clients[0].release_all()


def test_observer():
    """reports the absence of a leader, and a leader's value, label and fencing token"""
    leaders = other.observe(A)
    assert next(leaders) is None
    assert h.elect(A, lambda term: next(filter(None, leaders)) == Leader("x", "h", term.fence), value="x")
    assert next(leaders) is None


async def test_async_election():
    """cancels an async leader that loses its lock, and holds the lock through a cancelled leader's cleanup"""
    terms, states = [], []

    async def lead(term):
        terms.append(term)
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.05)
            states.append(view(A)["state"])

    campaign = asyncio.ensure_future(h.elect_async(A, lead))
    await until_async(lambda: terms)
    terms[0].lose("a test")
    await until_async(lambda: len(terms) == 2)
    assert (await other.observe_async(A).__anext__()).fence == terms[1].fence
    campaign.cancel()
    await asyncio.wait([campaign])
    assert campaign.cancelled() and states == ["held", "held"] and view(A)["state"] == "free"


async def test_changes():
    """yields changes in order, resumes after a revision, and ends when the client is closed"""
    since = view(A)["revision"]
    h.lock(A).acquire().release()
    changes = h.changes(PREFIX, since)
    held, ended = next(changes), next(changes)
    assert (held["state"], ended["state"]) == ("held", "ended")
    async for change in h.changes_async(PREFIX, held["revision"]):
        assert change == ended
        await h.close_async()
    assert list(changes) == []


async def test_health():
    """reports a healthy cluster, an unreachable one and a closed client"""
    health = h.health()
    assert health, health.reason
    assert "refused" in (await Holdfast("127.0.0.1:1").health_async()).reason
    h.close()
    assert not h.health()


def test_revoke_reason():
    """reports the operator's reason for an immediate revoke"""
    with raises(LockLost, "revoked it (test)"), Holdfast(ttl=6).lock(A) as hold:
        revoke(A)
        hold.lost.wait()


def test_named_candidate():
    """rejects a campaign by a named holder, whose processes would all lead"""
    with raises(HoldfastError, "without as_"):
        Holdfast(as_=PREFIX).elect(A, lambda _: None)


def test_fencing():
    """rejects stale, foreign and malformed sequencers"""
    store, holds = {}, []
    for lock in (h.lock(A), h.lock(A, shared=True), h.lock(A, shared=True), h.permits(B, capacity=1)):
        with lock as hold:
            holds.append(hold)
    writer, reader, later_reader, permit = holds
    for hold in (writer, later_reader, reader):
        with FenceGuard(store).use(A, hold.sequencer):
            pass
    assert store == {A: (writer.fence, later_reader.fence)}
    for code, name, presented in [
        ("stale", A, writer.sequencer),
        ("stale", A, writer.fence),
        ("missing", A, None),
        ("malformed", A, writer.sequencer.replace("hf1.", "hf1.A")),
        ("other-lock", B, writer.sequencer),
        ("unordered", B, permit.sequencer),
    ]:
        with raises(FenceError, code), FenceGuard(store).use(name, presented):
            pass
    with raises(FenceError, "other-cluster"), FenceGuard({}, cluster_id="x").use(A, writer.sequencer):
        pass


def test_clock_under_thread_switches():
    """does not mistake a thread switch between two clock readings for a clock jump"""
    wall, calls = _clock._wall, itertools.count()

    def interrupted():
        if next(calls) % 3 == 0:
            time.sleep(0.1)
        return wall()

    missed = _clock._offsets[1]
    _clock._wall = interrupted
    for _ in range(9):
        _clock.now()
    assert _clock._offsets[1] == missed


def test_once_generator():
    """does not record a job whose function only returned a generator"""

    def rows(_):
        yield

    async def async_rows(_):
        yield

    for work in (rows, async_rows):
        with raises(TypeError, "generator"):
            h.once(A, "monday", work)
    assert h.once(A, "monday", lambda _: None).ran


async def test_entering_a_hold():
    """releases a hold at the end of the outermost block that enters it"""
    acquired = h.lock(A).acquire()
    with acquired as hold:
        with hold as inner:
            assert inner is hold is acquired
        hold.check()
    assert view(A)["state"] == "free"
    async with await h.lock(A).acquire_async() as hold:
        hold.check()
    assert view(A)["state"] == "free"
    with h.lock(A) as hold:
        with hold:
            pass
        hold.check()
    with hold as again:
        assert again.fence > hold.fence
    lost = h.lock(A).acquire()
    lost.lose("a test")
    with raises(LockLost, "a test"), lost:
        raise AssertionError("the block ran under a lost hold")
    assert view(A)["state"] == "free"


async def test_nesting_one_lock():
    """rejects a lock inside its own with statement, in every form, unless both are shared"""
    lock = h.lock(A)
    with lock, raises(NotAcquired, "enclosing"), lock:
        pass
    with lock.acquire(), raises(NotAcquired, "enclosing"):
        h.lock([B, A], shared=True).acquire()
    with raises(NotAcquired, "enclosing"):
        lock(lambda: lock(lambda: None)())()
    async with h.lock(A, shared=True), h.lock(A, shared=True):
        with raises(NotAcquired, "enclosing"):
            await lock.acquire_async()
    assert view(A)["state"] == "free"


def test_unusual_waits():
    """accepts a wait of several days, and rejects wait=True"""
    with h.lock(A, wait=timedelta(days=2)) as hold:
        assert [each.fence for each in other.holders(A)] == [hold.fence]
    with raises(TypeError, "not True"):
        h.lock(A, wait=True)


def test_dropped_clients():
    """ends the threads of a client that is no longer referenced, but not while one of its holds is"""
    kept = Holdfast().lock(A).acquire()
    names = ("holdfast-renewal", "holdfast-deadlines", "holdfast-poll")
    for _ in range(5):
        with Holdfast().lock(B):
            pass
    until(lambda: gc.collect() >= 0 and sum(each.name in names for each in threading.enumerate()) == 3)
    kept.release()


def test_interrupted_opening():
    """opens its session although a signal handler interrupts every call"""

    def interrupt(*_):
        raise KeyboardInterrupt

    signal.signal(signal.SIGALRM, interrupt)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = Holdfast(f"{os.environ['HOLDFAST_ENDPOINTS']},127.0.0.1:{silent.getsockname()[1]}")
        signal.setitimer(signal.ITIMER_REAL, 0.2)
        with raises(KeyboardInterrupt, ""):
            client.lock(A).acquire()
            time.sleep(60)
        until(lambda: client._session is not None)


def test_invalid_lengths():
    """rejects a response whose length is negative or ambiguous"""
    for header in (b"content-length: -1", b"content-length: 2\r\ncontent-length: 1"):
        with socket.create_server(("127.0.0.1", 0)) as server:
            origin = f"http://127.0.0.1:{server.getsockname()[1]}"
            sent = spawn(_http.Pool().send, origin, None, _http.Request("GET", "/", {}), lambda: None)
            with server.accept()[0] as peer, raises(_http.NotHttp, "length"):
                peer.sendall(b"HTTP/1.1 200 OK\r\n" + header + b"\r\n\r\n{}")
                sent.result()


def test_tls_required():
    """tries the other endpoints after tls-required, and raises it if there is none"""
    secured, send = "http://127.0.0.1:1", _http.Pool.send
    rejection = _http.Response(426, {"holdfast-node": "n9"}, b'{"code":"tls-required"}')
    _http.Pool.send = lambda pool, base, *rest: rejection if base == secured else send(pool, base, *rest)
    with raises(HoldfastError, "tls-required"):
        Holdfast(secured).lock(A).acquire()
    with Holdfast(f"{secured},{os.environ['HOLDFAST_ENDPOINTS']}") as client, client.lock(A):
        pass


def test_loss_message():
    """reports a hold that the application marks as lost as `lost`, whatever the message"""
    with raises(LockLost, "revoked"), h.lock(A) as hold:
        hold.lose("an operator revoked it")
    assert hold._outcome == {"outcome": "lost"}


async def test_release_capacity():
    """releases while acquires occupy every worker and permit"""
    runtime, transport, is_over = h._runtime.get(), h._nodes._routing.get().transport, threading.Event()
    async with h.lock(A):
        for _ in range(16):
            transport.permits.get()
            runtime.workers.submit(is_over.wait)
    assert view(A)["state"] == "free"
    is_over.set()


def test_simulated_loss():
    """loses a hold that a test revokes"""
    with raises(LockLost, "revoked by a test"), h.lock(A) as hold:
        testing.revoke(os.environ["HOLDFAST_ENDPOINTS"].split(","), A)
        hold.lost.wait()


def test_simulated_capacity():
    """gets the capacity that a test sets, and loses the permits that it revokes"""
    endpoints = os.environ["HOLDFAST_ENDPOINTS"].split(",")
    testing.set_capacity(endpoints, A, 2)
    with raises(LockLost, "revoked by a test"), h.permits(A, 2, capacity=1) as hold:
        assert h.semaphore_status(A).held == 2
        testing.revoke(endpoints, A)
        hold.lost.wait()


def test_handler_exceptions():
    """propagates a signal handler's exception from inside a request, even if a socket could have raised it"""
    for error_type in (TimeoutError, ConnectionResetError, ValueError):

        def handler(*_, error_type=error_type):
            raise error_type("from the handler")

        def interrupt(server):
            peer = server.accept()[0]
            peer.recv(1)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGALRM)
            return peer

        signal.signal(signal.SIGALRM, handler)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            accepted = spawn(interrupt, silent)
            with raises(error_type, "from the handler"):
                Holdfast(f"127.0.0.1:{silent.getsockname()[1]}").holders(A)
            accepted.result().close()


def test_loss_of_a_shared_lock_object():
    """reports a loss to the thread that acquired the lost hold"""
    lock, second = h.lock(A, shared=True), ThreadPoolExecutor(1)
    lock.acquire().lose("a test")
    valid = second.submit(lock.acquire).result()
    with raises(LockLost, "a test"):
        lock.release()
    valid.check()
    second.submit(lock.release).result()
    assert view(A)["state"] == "free"


def test_beside():
    """joins its own shared lock ahead of a queued writer"""
    first = h.lock(A, shared=True).acquire()  # In a `with` block, `beside` is implied.
    writer = spawn(lambda: other.lock(A).acquire().release())
    wait_for_queue(A)
    with raises(NotAcquired):
        h.lock(A, shared=True, wait=0).acquire()
    h.lock(A, shared=True, wait=0, beside=first).acquire().release()
    first.release()
    writer.result()


def test_monitoring():
    """counts sys.exit(0) as a success, and rejects overdue_after where no outcome would be reported"""
    until(lambda: other._nodes.request("DELETE", "/v1/jobs/none")[0] == 200)
    for code, expected in ((1, "failed"), (0, "succeeded")):
        with raises(SystemExit), h.lock(A, overdue_after=timedelta(days=1)):
            sys.exit(code)
        assert other._nodes.request("GET", f"/v1/jobs?prefix={A}")[1]["items"][0]["lastOutcome"] == expected
    with raises(TypeError, "with"):
        h.lock(A, overdue_after=60).acquire()
    with raises(ValueError, "400 days"):
        h.lock(A, overdue_after=0.5)
    for name, shared in ((A, True), ([A, B], False), ([{"semaphore": A}], False)):
        with raises(ValueError, "single exclusive"):
            h.lock(name, shared=shared, overdue_after=60)


def test_once_passes_only_released_arguments_to_an_overridden_lock():
    class Prefixed(Holdfast):
        def lock(self, name, wait=None, max_hold=None, overdue_after=None):
            return super().lock(PREFIX + name, wait, max_hold=max_hold, overdue_after=overdue_after)

    with Prefixed() as client:
        assert client.once("a", "k", lambda _: None).ran
        assert asyncio.run(client.once_async("b", "k", lambda _: asyncio.sleep(0))).ran


def test_keep_error_releases_the_lock_after_an_unprintable_exception():
    class UnprintableError(Exception):
        def __str__(self):
            return None

    with contextlib.suppress(Exception), h.lock(A, overdue_after=60, keep_error=True):
        raise UnprintableError
    assert other.holders(A) == []


def test_threads_keep_their_holds_during_the_cleanup_after_a_fork_in_c():
    inherited = h.lock(A).acquire()
    warnings.simplefilter("ignore", DeprecationWarning)  # About forking with threads.
    getpid, parent = os.getpid, os.getpid()
    os.getpid = lambda: parent  # Hides the fork from Python's hooks, which uWSGI does not call.
    child = os.fork()
    os.getpid = getpid
    if child:
        assert os.waitpid(child, 0)[1] == 0
        return
    close, holds = _http._Connection.close, []
    racer = threading.Thread(target=lambda: holds.append(h.lock(B).acquire()))

    def close_slowly(connection):
        _http._Connection.close = close
        racer.start()
        racer.join(1)
        close(connection)

    _http._Connection.close = close_slowly
    with raises(LockLost):
        inherited.check()
    racer.join()
    holds[0].release()
    os._exit(0)


async def test_repeated_cancellation_of_a_leader():
    """cancels a leader once, however often its campaign is cancelled"""
    steps = []

    async def lead(_):
        try:
            steps.append("leading")
            await asyncio.Event().wait()
        finally:
            for _ in range(3):
                await asyncio.sleep(0.02)
                steps.append("cleanup")

    campaign = asyncio.ensure_future(h.elect_async(A, lead))
    await until_async(lambda: steps)
    while campaign.cancel():
        await asyncio.sleep(0.001)
    assert campaign.cancelled() and steps.count("cleanup") == 3, steps


def test_mocked_time():
    """keeps its lease and its timeouts while a test tool replaces the clocks of `time`"""
    with h.lock(A) as hold:
        time.time, time.monotonic = lambda: 4e9, lambda: 0.0
        hold.check()
        with socket.create_server(("127.0.0.1", 0)) as silent, raises(HoldfastError, "unavailable"):
            Holdfast(f"127.0.0.1:{silent.getsockname()[1]}", timeout=0.2).lock(B).acquire()


def test_sessions_that_end_at_once():
    """backs off and then fails if the clock ends every new session"""
    client, paths, readings = Holdfast(timeout=2), [], itertools.count()
    request = client._nodes.request
    client._nodes.request = lambda *args, **options: paths.append(args[1]) or request(*args, **options)
    _clock._wall = lambda: 3600.0 * next(readings)
    with raises(HoldfastError, "clock"):
        client.lock(A).acquire()
    assert paths.count("/v1/sessions") < 30, paths


def test_interrupted_exit():
    """releases a hold whichever function call of its block's exit a signal handler interrupts"""

    class Limit(BaseException):
        pass

    def is_interrupted_at(position):
        calls = itertools.count()

        def interrupt(frame, event, _):
            if frame.f_globals.get("__package__") == "holdfast" and next(calls) == position:
                raise Limit

        try:
            with client.lock(f"{A}/{position}"):
                sys.settrace(interrupt)
        except Limit:
            return True
        finally:
            sys.settrace(None)
        return False

    client = Holdfast(ttl=600)
    sys.unraisablehook = lambda _: None  # Some positions are in finalizers.
    gc.disable()
    assert len(list(itertools.takewhile(is_interrupted_at, itertools.count()))) > 20
    path = f"/v1/locks?prefix={A}/"
    until(lambda: all(each["state"] == "free" for each in other._nodes.request("GET", path)[1]["items"]))
    assert client.shutdown(60)


def test_cleanup_of_a_collected_generator():
    """keeps the hold of a generator in a reference cycle until its cleanup has run"""
    states = []

    def generate(cycle):
        with h.lock(A):
            try:
                yield
            finally:
                time.sleep(0.2)
                states.append(view(A)["state"])

    cycle = []
    cycle.append(generate(cycle))
    next(cycle[0])
    del cycle
    gc.collect()
    assert states == ["held"] and view(A)["state"] == "free"


if __name__ == "__main__":
    run_named_test(globals())
