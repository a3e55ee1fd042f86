"""Tests how the Python client shuts down, also from signal handlers and asyncio tasks."""

import asyncio
import contextlib
import logging
import signal
import sys
import threading
import time

from scenario import (
    PREFIX,
    A,
    B,
    h,
    other,
    raises,
    run_named_test,
    spawn,
    until,
    until_async,
    view,
    wait_for_queue,
)

from holdfast import Holdfast, HoldfastError, LockLost, _shutdown


async def test_closing_inside_lead():
    """can be closed by its own leader function, and then releases the lock"""

    async def lead(_):
        with contextlib.suppress(asyncio.CancelledError):
            await h.close_async()
        assert view(A)["state"] == "held"

    with raises(HoldfastError, "closed"):
        await h.elect_async(A, lead)
    assert view(A)["state"] == "free"


def test_shutdown_in_signal_handler():
    """finishes and records the main thread's job after SIGTERM, and then closes"""
    results = []
    signal.signal(signal.SIGTERM, lambda *_: results.append(h.shutdown(None)))

    def work(hold):
        signal.raise_signal(signal.SIGTERM)
        hold.check()
        with h.lock(B):
            pass

    assert h.once(A, "monday", work).ran
    assert (results, other.once(A, "monday", id).ran) == ([True], False)
    until(lambda: h._session is None)


def test_shutdown_during_own_wait():
    """withdraws the claim of a thread whose signal handler is waiting for other holders"""
    signal.signal(signal.SIGTERM, lambda *_: h.shutdown(None))
    hold = spawn(h.lock(B).acquire).result()

    def terminate():
        wait_for_queue(A)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)
        wait_for_queue(A, 0)
        hold.release()

    with other.lock(A):
        terminating = spawn(terminate)
        with raises(HoldfastError, "closed"):
            h.lock(A).acquire()
    terminating.result()


async def test_async_shutdown():
    """cancels an async leader, and serves the tasks that a running block has started"""
    terms = []

    async def lead(term):
        terms.append(term)
        await asyncio.Event().wait()

    async def use(name):
        async with h.lock(name):
            pass

    async def work():
        async with h.lock(B):
            terms.append(None)
            with raises(HoldfastError, "closed"):
                await campaign
            await asyncio.gather(use(f"{B}/1"), use(f"{B}/2"))

    campaign = asyncio.ensure_future(h.elect_async(A, lead))
    working = asyncio.ensure_future(work())
    await until_async(lambda: len(terms) == 2)
    assert await h.shutdown_async(None)
    await working
    assert view(A)["state"] == view(B)["state"] == "free"


def test_close_after_deadline():
    """does not hand over a hold that has outlasted a shutdown, until it is released"""
    hold = spawn(h.lock(A).acquire).result()
    assert not h.shutdown(0)
    h.close()
    assert hold.lost.is_set() and view(A)["state"] == "held"
    with raises(LockLost):
        hold.release()
    assert view(A)["state"] == "free"


def test_unfinished_exit():
    """reports no success for a signal handler's sys.exit(0), or for one that leaves a job unrecorded"""
    until(lambda: other._nodes.request("DELETE", "/v1/jobs/none")[0] == 200)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with raises(SystemExit), h.lock(A, overdue_after=60):
        signal.raise_signal(signal.SIGTERM)
    with raises(SystemExit):
        h.once(B, "key", lambda _: sys.exit(0), overdue_after=60)
    jobs = other._nodes.request("GET", f"/v1/jobs?prefix={PREFIX}")[1]["items"]
    assert [job["lastOutcome"] for job in jobs] == ["failed", "failed"], jobs


def test_shutdown_under_a_needed_lock():
    """returns from a shutdown if other work waits for the caller's lock, so that both can finish"""

    def work():
        with h.lock(B), h.lock(A):
            pass

    with h.lock(A):
        working = spawn(work)
        wait_for_queue(A)
        assert not h.shutdown()
    working.result()
    assert h.shutdown()


def test_shutdown_with_release_all():
    """does not finish a shutdown while release_all is in flight"""
    named = Holdfast(as_=A)
    named.lock(A).acquire()
    state = spawn(lambda: named.shutdown(None) and view(A)["state"])
    named._lifecycle.draining.wait()
    request = named._nodes.request
    named._nodes.request = lambda *args, **options: time.sleep(0.2) or request(*args, **options)
    logging.disable()
    named.release_all()
    assert state.result() == "free"


def test_signal_during_release():
    """returns from a signal handler's shutdown to the release that it has interrupted"""
    request, seen = h._nodes.request, []
    signal.signal(signal.SIGTERM, lambda *_: seen.extend([h.shutdown(), h._lifecycle.closed.is_set()]))

    def interrupted(method, path, *args, **options):
        if method == "DELETE" and threading.current_thread() is threading.main_thread() and not seen:
            signal.raise_signal(signal.SIGTERM)
        return request(method, path, *args, **options)

    with h.lock(A):
        h._nodes.request = interrupted
    assert seen == [True, False], seen
    assert h.shutdown()


def test_begin_shutdown_returns_to_the_code_that_a_signal_has_interrupted():
    mutex, started = threading.Lock(), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: h.begin_shutdown(None))

    def work(_):
        started.set()
        with mutex:
            pass

    with mutex:
        job = spawn(h.once, A, "k", work)
        started.wait()
        signal.raise_signal(signal.SIGTERM)
        assert spawn(h.lock(B).acquire).exception().code == "closed"
    assert job.result().ran
    h._lifecycle.closed.wait()
    assert h.shutdown()


def use_tasks_of_python_3_10():
    class OldTask(asyncio.Task):
        @property
        def cancelling(self):
            raise AttributeError

    asyncio.get_running_loop().set_task_factory(lambda loop, work, **_: OldTask(work, loop=loop))


async def test_unlimited_shutdown_interrupts_only_the_leaders_own_job_before_python_3_11():
    use_tasks_of_python_3_10()
    _shutdown._DEFAULT_GRACE_SECONDS = 0
    started, cancelled = asyncio.Event(), asyncio.Event()

    async def separate(_):
        started.set()
        await cancelled.wait()

    async def own(_):
        h.begin_shutdown(None)
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        cancelled.set()

    async def lead(_):
        task = asyncio.create_task(h.once_async(A, "k", separate))
        await started.wait()
        try:
            await h.once_async(B, "k", own)
        finally:
            await task

    with contextlib.suppress(HoldfastError):
        await h.elect_async(PREFIX + "leader", lead)
    assert await h.shutdown_async(None)
    assert [other.once(name, "k", lambda _: None).ran for name in (A, B)] == [False, True]


async def test_child_task_that_swallows_its_cancellation_stays_due_before_python_3_11():
    use_tasks_of_python_3_10()
    _shutdown._DEFAULT_GRACE_SECONDS = 0

    async def work(_):
        h.begin_shutdown(None)
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()

    async def lead(_):
        await asyncio.gather(h.once_async(A, "k", work))

    with contextlib.suppress(HoldfastError):
        await h.elect_async(B, lead)
    assert await h.shutdown_async(None)
    assert other.once(A, "k", lambda _: None).ran


async def test_job_whose_subtask_swallows_the_cancellation_stays_due_before_python_3_11():
    use_tasks_of_python_3_10()
    _shutdown._DEFAULT_GRACE_SECONDS = 0

    async def step():
        h.begin_shutdown(None)
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()

    async def lead(_):
        await asyncio.gather(h.once_async(A, "k", lambda _: asyncio.create_task(step())))

    with contextlib.suppress(HoldfastError):
        await h.elect_async(B, lead)
    assert await h.shutdown_async(None)
    assert other.once(A, "k", lambda _: None).ran


async def test_leaders_job_gets_the_outcomes_of_its_subtasks_before_python_3_11():
    use_tasks_of_python_3_10()

    async def fail():
        raise KeyError

    async def work(_):
        cancelled = asyncio.create_task(asyncio.Event().wait())
        cancelled.cancel()
        errors = []
        for start in (lambda: cancelled, lambda: asyncio.create_task(fail())):
            try:
                await start()
            except (asyncio.CancelledError, KeyError) as error:
                errors.append(type(error))
        assert errors == [asyncio.CancelledError, KeyError]
        assert await asyncio.gather(asyncio.sleep(0, 1), asyncio.sleep(0, 2)) == [1, 2]

    assert (await h.elect_async(B, lambda _: h.once_async(A, "k", work))).ran
    assert not other.once(A, "k", lambda _: None).ran


if __name__ == "__main__":
    run_named_test(globals())
