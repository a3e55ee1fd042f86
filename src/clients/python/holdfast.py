"""Locks and semaphores of a Holdfast cluster, for Python 3.8 or newer. The client is this one file and needs only the standard library.

    from holdfast import Holdfast

    with Holdfast() as holdfast:
        with holdfast.lock("nightly/report", wait=60) as lock:
            ...                    # held: lock.fence rises with every grant, lock.lost is set if it is lost

`async with` does the same in asyncio, and never blocks the event loop. Both also work with one lock object that several threads or tasks
share: each `with` has its own hold and releases that hold, even if it exits on another thread or task.

The client reads the addresses of the nodes from HOLDFAST_ENDPOINTS. Without this variable it asks ports 7400, 7401 and 7402
of this machine. One address is enough, because the client learns the others. HOLDFAST_TOKEN, HOLDFAST_TOKEN_FILE and HOLDFAST_CA are for
closed clusters.

All locks of a Holdfast object share one session. One thread renews the session. A second thread sends no requests, so that it can set
`lock.lost` in time. If other code blocks the interpreter for longer than the lease, neither thread can run. Then the locks are lost, and
`lock.check()` raises LockLost.

A lock belongs to the process that took it. After a fork, it counts as lost in the child, and nothing that the child does changes it in the
parent. The child can use the same Holdfast object to take locks of its own.
"""
import asyncio
import concurrent.futures
import contextlib
import copy
import hashlib
import http.client
import json
import os
import socket
import ssl
import sys
import threading
import time
import types
import unicodedata
import urllib.error
import urllib.parse
import urllib.request
import uuid
import warnings
import weakref

__all__ = ["Holdfast", "HoldfastError", "LockLost", "NotAcquired"]


class HoldfastError(Exception):
    """The cluster refused the request, or no node answered. `code` is a code of docs/reference/errors.md, or "unavailable" if no node answered."""

    def __init__(self, code, text, problem=None):
        super().__init__(text)
        self.code, self.problem = code, problem or {}


class NotAcquired(HoldfastError):
    """Somebody else has the lock or the permits."""


class LockLost(HoldfastError):
    """The lock was held, but it can no longer be relied on. The work under it may have run unprotected."""


def _monotonic():
    """A clock that nobody can set. It also runs while the machine sleeps, if the system has such a clock."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


_clocks = time.time() - _monotonic(), 0.0  # How far the wall clock is ahead, and the seconds that only the wall clock has counted.


def _now():
    """Counts leases: by the monotonic clock or the wall clock, whichever advances more. After a pause of a virtual machine, often only the
    wall clock is right. A wall clock that is set can only end a lease too early."""
    global _clocks
    ahead, missed = _clocks
    monotonic = _monotonic()
    jump = time.time() - monotonic - ahead
    if abs(jump) > 0.05:  # Smaller differences come from reading one clock after the other. They add up until they count.
        _clocks = ahead, missed = ahead + jump, missed + max(0, jump)
    return monotonic + missed


class _NoRedirect(urllib.request.HTTPRedirectHandler):
    """Turns off the redirects of urllib: it does not follow a 307 of a POST, and would change the method of other requests."""

    def redirect_request(self, *_):
        return None


# The nodes that `holdfast dev` starts.
_HERE = ["http://127.0.0.1:%d" % port for port in (7400, 7401, 7402)]


# These say nothing about the request itself. 502 and 504 come from a proxy that has no node behind it at the moment.
_PASSING = (408, 502, 503, 504)


def _trouble(origin, error):
    """Why a node did not answer, and whether another attempt would end in the same way."""
    reason = getattr(error, "reason", error)
    if isinstance(reason, ssl.SSLCertVerificationError):
        if reason.verify_code in (62, 64):  # The certificate is for other host names, or for other addresses.
            return "the certificate of %s is for other names: write its address as the cluster file has it" % origin, True
        return "%s shows a certificate that nothing here vouches for: name the cluster's ca.crt, as HOLDFAST_CA" % origin, True
    if isinstance(reason, ssl.SSLError) and "WRONG_VERSION_NUMBER" in str(reason):
        return "%s speaks no TLS: write http:// instead of https://" % origin, True
    if isinstance(reason, http.client.RemoteDisconnected):
        return "%s hung up without an answer, as the `peer` port of a node does" % origin, False
    if isinstance(reason, http.client.BadStatusLine):
        return "%s does not speak HTTP" % origin, True
    if isinstance(reason, ConnectionRefusedError):
        return "connection refused", False
    if isinstance(reason, socket.gaierror):
        return "%s is not known" % urllib.parse.urlsplit(origin).hostname, False
    if isinstance(reason, socket.timeout):
        return "%s did not answer in time" % origin, False
    return "%s: %s" % (origin, reason), False


class _Nodes:
    """Sends requests to the cluster. Follows redirects to the leader, and after a failure repeats the same request at the next node."""

    def __init__(self, endpoints, token, ca, timeout):
        given = endpoints or os.environ.get("HOLDFAST_ENDPOINTS") or _HERE
        listed = given.split(",") if isinstance(given, str) else given
        self.given = self.origins = [_address(each.strip()) for each in listed if each.strip()]
        if not self.given:
            raise HoldfastError("setup", "name at least one node, as http://10.0.3.7:7400")
        self.learn_at, self.checked = 0, len(self.given) < 2
        self.timeout, self.leader, self.next = 10 if timeout is None else timeout, None, 0
        self.is_patient = timeout is not None  # Its nodes may start at the same time as the program.
        self.token, self.ca = token or os.environ.get("HOLDFAST_TOKEN"), ca or os.environ.get("HOLDFAST_CA")
        self.token_file = None if self.token else os.environ.get("HOLDFAST_TOKEN_FILE")
        self.times, self.trust, self.answered = None, None, False
        self.trusted()

    def trusted(self):
        """The opener and the token. Changed files are read again, because a program may run longer than a certificate or token is valid."""
        try:
            times = [file and os.stat(file).st_mtime_ns for file in (self.ca, self.token_file)]
            if self.trust is None or times != self.times:
                tls = ssl.create_default_context(cafile=self.ca or None)
                handlers = [_NoRedirect(), urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls)]
                self.trust, self.times = (urllib.request.build_opener(*handlers), self._token()), times
        except (OSError, ValueError) as error:
            # The file may be half written. The next request reads it again.
            if self.trust is None:
                raise HoldfastError("setup", "HOLDFAST_CA, HOLDFAST_TOKEN or HOLDFAST_TOKEN_FILE: %s" % error) from None
        return self.trust

    def _token(self):
        text = self.token
        if self.token_file:
            with open(self.token_file, encoding="utf-8-sig") as opened:
                text = opened.read()
        text = (text or "").strip()
        if not text.isascii() or len(text.split()) > 1 or (self.token_file and not text):
            raise ValueError("%s is no token: one is a single word that begins with hft_" % (self.token_file or "what it says"))
        return text

    def ask(self, method, path, body=None, session=None, held=0, timeout=None):
        """Repeats the request until an answer is final, and returns its status and JSON. A node may keep the request for `held` seconds. Before
        the first answer of all, this ends sooner: after one round that would always end the same, and after two seconds without a node, if the
        program has set no `timeout`."""
        begun, hopeless, nobody = time.monotonic(), set(), True
        end = time.monotonic() + (self.timeout if timeout is None else timeout) + held
        headers = {"accept": "application/json", "content-type": "application/json"}
        if session:
            headers["holdfast-session"] = session
        data = None if body is None else _encode_json(body)
        pause, why, redirects = 0.05, "no node was asked", 0
        while True:
            known = self.origins  # Another thread may replace the list at any time.
            origin = self.leader or known[self.next % len(known)]
            opener, token = self.trusted()
            if token:
                headers["holdfast-token"] = token
            request = urllib.request.Request(origin + path, data, headers, method=method)
            try:
                with opener.open(request, timeout=max(0.1, min(5 + held, end - time.monotonic()))) as answer:
                    self.leader, self.answered = origin, True
                    self.learn()
                    return answer.status, json.load(answer)
            except urllib.error.HTTPError as error:
                nobody = False
                try:
                    with error:
                        text = error.read()
                except (OSError, http.client.HTTPException):
                    text = b"{}"
                redirects = redirects + 1 if error.code == 307 else 0
                if 0 < redirects < 5:
                    parts = urllib.parse.urlsplit(error.headers["location"])
                    leader = "%s://%s" % (parts.scheme, parts.netloc)
                    if origin.startswith("https:") and parts.scheme != "https":
                        raise HoldfastError("insecure", "%s sends to %s, which has no TLS" % (origin, leader)) from None
                    if leader != self.leader:
                        self.leader = leader
                        continue
                try:
                    problem = json.loads(text)
                    why = problem.get("detail", why)
                except ValueError:
                    if error.code not in _PASSING:
                        raise HoldfastError("not-holdfast", "%s answers %d, but not as a node" % (origin, error.code)) from None
                    problem, why = {}, "%s answers %d" % (origin, error.code)
                if error.code != 307 and error.code not in _PASSING:
                    self.leader, self.answered = origin, True
                    return error.code, problem
                pause = max(pause, min(2, problem.get("retryAfterMs", 0) / 1000))
            except (OSError, ValueError, http.client.HTTPException) as error:
                why, is_hopeless = _trouble(origin, error)
                nobody = nobody and isinstance(getattr(error, "reason", error), (ConnectionRefusedError, socket.gaierror))
                if is_hopeless:
                    hopeless.add(origin)
            self.leader, self.next = None, self.next + 1
            now, asked = time.monotonic(), ", ".join(known)
            if nobody and (now + pause >= end or not self.answered and not self.is_patient and now - begun > 2):
                text = "no node answers (%s); asked: %s. Start a cluster with `holdfast dev`, or name its nodes in HOLDFAST_ENDPOINTS"
                raise HoldfastError("unavailable", text % (why, asked))
            if now + pause >= end or not self.answered and hopeless.issuperset(known):
                raise HoldfastError("unavailable", "no node did it: %s" % why)
            time.sleep(pause)
            pause = min(1, 2 * pause)

    def check(self):
        """All given addresses must be of one cluster. With those of two, two programs could have the same lock, each in another cluster."""
        if self.checked:
            return
        self.checked, found = True, {}

        def look(origin):
            alone = copy.copy(self)
            alone.origins, alone.leader, alone.learn_at = [origin], None, float("inf")
            try:
                answer = alone.ask("GET", "/v1/cluster", timeout=2)[1]
                found[answer["clusterId"]] = "%s of %s" % (origin, answer.get("name") or answer["clusterId"])
            except Exception:  # It does not say which cluster it is of.
                pass

        threads = [threading.Thread(target=look, args=(each,), daemon=True, name="holdfast") for each in self.given]
        for each in threads:
            each.start()
        end = time.monotonic() + 0.3  # An address that does not answer must not hold the first lock up for long.
        for each in threads:
            each.join(max(0, end - time.monotonic()))
        if len(found) > 1:
            text = "the endpoints belong to two clusters, %s: name the nodes of one cluster only"
            raise HoldfastError("two-clusters", text % " and ".join(found.values()))

    def learn(self):
        """Once a minute at most, a thread asks for the addresses of all members. No request waits for it."""
        if time.monotonic() >= self.learn_at:
            self.learn_at = time.monotonic() + 60
            try:
                threading.Thread(target=self._learn, daemon=True, name="holdfast").start()
            except RuntimeError:  # The interpreter is ending, or no more threads can be started.
                pass

    def _learn(self):
        try:
            # With a copy, because a failure here must not change the node that renewals go to.
            members = copy.copy(self).ask("GET", "/v1/cluster", timeout=2)[1]["members"]
            learned = [_address(each["http"]) for each in members if "http" in each]
        except Exception:  # After any failure, the known nodes stay in use.
            return
        # If all given addresses use https, no learned address without it is used.
        plain = any(each.startswith("http:") for each in self.given)
        self.origins = list(dict.fromkeys(self.given + [each for each in learned if plain or each.startswith("https:")]))


class _Session:
    """One session of the cluster, the thread that renews it, and the thread that watches its deadline."""

    def __init__(self, nodes, facts, name=None):
        self.nodes, self.id, self.name = nodes, _named(name) if name else str(uuid.uuid4()), name
        self.holds, self.undone, self.ended, self.seen = set(), set(), {}, 0
        self.mutex, self.stop, self.why = threading.Condition(threading.RLock()), threading.Event(), None
        self.trouble = "no node answered"
        nodes.check()
        while True:
            sent = _now()
            status, answer = nodes.ask("POST", "/v1/sessions", dict(facts, sessionId=self.id))
            if status != 410 or name is not None:
                break
            # An earlier attempt has opened the session. No answer came, and it is over by now.
            self.id = str(uuid.uuid4())
        if status >= 400:
            raise _refusal(answer)
        self._renewed(sent, answer)
        for work in (self._keep, self._watch):
            threading.Thread(target=work, daemon=True, name="holdfast").start()

    def _renewed(self, sent, answer):
        # The lease counts from when the request was sent, because the cluster may have received it at once.
        self.until, self.pause = sent + answer["leaseMs"] / 1000, answer["renewAfterMs"] / 1000

    @property
    def is_over(self):
        return self.why is not None or _now() >= self.until

    def _watch(self):
        """Reports every loss in time. It sends no requests, so no slow answer can delay it."""
        with self.mutex:
            while self.why is None:
                if _now() >= self.until:
                    return self.end("its session was not renewed in time: " + self.trouble)
                for hold in self.holds:
                    if _now() >= hold._until:
                        hold.lose(hold._end)
                ends = [hold._until for hold in self.holds if not hold.lost.is_set()]
                # At most a second, because this wait does not count the time in which the machine sleeps.
                self.mutex.wait(max(0.001, min([self.until, _now() + 1, *ends]) - _now()))

    def _keep(self):
        while not self.stop.wait(self.pause):
            sent, left = _now(), self.until - _now()
            if left <= 0:
                return
            path = "/v1/sessions/%s:keepalive" % self.id
            try:
                status, answer = self.nodes.ask("POST", path, {"seen": self.seen}, timeout=min(left, self.pause))
                if status in (404, 410):
                    return self.end(answer.get("detail", "its session has ended"))
                if status >= 400:
                    raise _refusal(answer)
                self._renewed(sent, answer)
            except Exception as error:  # No failure ends the lease. Only the clock does.
                self.trouble = str(error)
                self.pause = max(0.01, min(0.2, self.until - _now()))
                continue
            with self.mutex:
                self.ended = {each["claimId"]: each["reason"] for each in answer.get("ended", [])}
                for each in answer.get("revokes", []):
                    for hold in self.holds:
                        if hold._claim == each["claimId"]:
                            hold._until = min(hold._until, sent + each["leftMs"] / 1000)
                            hold._end = "an operator took it back (%s)" % each["reason"]
                self.mutex.notify_all()
                over = [hold for hold in self.holds if hold._claim in self.ended]
                for hold in over:
                    hold.lose("the cluster ended it: " + self.ended[hold._claim])
                # `seen` lets the next client have the lock. So it is sent only when nobody here works under an ended hold. Others may
                # work under the holds of a name.
                if not over and self.name is None:
                    self.seen = answer["revision"]
            if self.undone:
                # In another thread, because renewals must not wait for these releases.
                threading.Thread(target=self._release_all, daemon=True, name="holdfast").start()

    def _release_all(self):
        for claim in list(self.undone):
            self.release(claim)

    def end(self, why):
        with self.mutex:
            self.why = self.why or why
            self.stop.set()
            self.mutex.notify_all()
            for hold in self.holds:
                hold.lose(why)

    def acknowledge(self):
        """Says that the losses of this name are known, so that it can have its locks again. Returns the names of those locks."""
        path = "/v1/sessions/%s:keepalive" % self.id
        status, answer = self.nodes.ask("POST", path, {})
        if status != 200:  # The session has ended since.
            return []
        self.nodes.ask("POST", path, {"seen": answer["revision"]})
        return [name for each in answer.get("ended", []) for name in each.get("names", [])]

    def release(self, claim, timeout=None):
        """Returns the answer, or None if no node answered. Then the thread that renews the session repeats the release."""
        self.undone.add(claim)
        try:
            told = self.nodes.ask("DELETE", "/v1/claims/" + claim, session=self.id, timeout=timeout)
        except HoldfastError:
            return None
        self.undone.discard(claim)
        return told

    def close(self):
        self.end("its Holdfast was closed")
        if self.name is not None:
            return
        try:
            self.nodes.ask("DELETE", "/v1/sessions/" + self.id, timeout=2)
        except HoldfastError:
            pass


_holds = []  # One for each `with` that has a lock or waits for it, in the order in which they began.
_unpaired_mutex = threading.RLock()  # Guards `_unpaired` and `_unpaired_exits` of every Lock. Never held during a request.
_lookup = threading.local()  # `last` is this thread's latest lookup of `__exit__` or `__aexit__`.


class _PairedExit:
    """Decorates `__exit__` or `__aexit__`, so that it receives the hold of its own `with` (or None) and the exception type.

    Python does not tell `__exit__` which `__enter__` it belongs to, and neither thread, task nor context identifies it: FastAPI runs the two
    on different pool threads, each in a copied context. But `with` and ExitStack look up `__exit__` just before they call `__enter__`, and
    keep the result. So every lookup returns a new function, and the `__enter__` that follows stores its hold there.
    """

    def __init__(self, method):
        self._method = method

    def __get__(self, instance, _=None):
        frame, pair = sys._getframe(1), []
        # `with` looks it up on the instance and enters on the same line. ExitStack looks it up on the class and enters a few lines later.
        _lookup.last = frame, None if instance is None else frame.f_lineno, pair

        def leave(manager, kind, *_):
            _lookup.last = None  # Do not keep the frame of an explicit call alive.
            return self._method(manager, pair[0] if pair else None, kind)

        return leave if instance is None else types.MethodType(leave, instance)

    @staticmethod
    def pair_for(frame):
        """The list that receives the hold which `frame` is entering. None for an explicit call of `__enter__`."""
        last, _lookup.last = getattr(_lookup, "last", None), None
        return last[2] if last and last[0] is frame and last[1] in (None, frame.f_lineno) else None


class Hold:
    """What one `with` has of a lock or a semaphore. Other threads may use it, too."""

    def __init__(self, lock):
        self.name, self.fence, self.sequencer, self.lost = lock.name, None, None, threading.Event()
        self.sequencers = {}  # By name, for several things at once.
        self.slots = []  # The numbers of the permits, with `slots=True`.
        self.notes, self._revision = {}, 0  # By name, for several locks at once.
        self._lock, self._session, self._claim, self._until = lock, None, None, float("inf")
        self._end = "its max_hold is over"
        self._caller, self._cancelled, self._why = _caller(), False, "it was not taken"
        self._is_left = False
        self._own = None  # Of permits that a program of a name has for itself: their owner.

    def lose(self, why):
        if self._why is None:
            self._why = why
            self.lost.set()
            self._lock._lost.set()

    def check(self):
        """Raises LockLost if the lock is lost or was released. Call it before a step that cannot be undone."""
        _look_for_fork()
        if self._why is None and self._session.is_over:
            self.lose(self._session.why or "its lease is over")
        if self._why is None and _now() >= self._until:
            self.lose(self._end)
        if self._why is not None or self.lost.is_set():
            raise LockLost("lock-lost", "%s is lost: %s" % (self.name, self._why))

    @property
    def note(self):
        """What the last holder of the lock wrote, then what this one has written. Of several locks, that of the first."""
        return self.notes.get(self._noted(), "")

    def write(self, text, name=None):
        """Writes the note of the lock, which its next holder gets. An empty text removes it. `name` says which of several locks.

        This waits for the cluster. In asyncio: `await asyncio.to_thread(lock.write, text)`.
        """
        self.check()
        path, name = "/v1/claims/%s:note" % self._claim, self._noted(name)
        while True:
            body = {"note": text, "lock": name, "seen": self._revision}
            status, answer = self._session.nodes.ask("POST", path, body, self._session.id)
            self._revision = max(self._revision, answer.get("claim", answer).get("revision", 0))
            if answer.get("code") != "note-conflict":  # That is: the claim has changed otherwise.
                break
        if status == 410 or answer.get("code") == "claim-lost":
            self.lose(answer["detail"])
            self.check()
        if status >= 400:
            raise _refusal(answer)
        self.notes[name] = text

    def _noted(self, name=None):
        """The name under which `notes` has a lock, or the first one."""
        names = self._lock._names if name is None else [_one_form(name)]
        return next((each for one in names for each in (one, _bare(one)) if each in self.notes), names[0])

    def _take(self, wait):
        try:
            self._acquire(wait)
            if self._cancelled:
                self._give_back()
                raise HoldfastError("cancelled", "the task that waited for %s was cancelled" % self.name)
        except BaseException:
            self._forget()
            raise
        return self

    def _acquire(self, wait):
        lock, longest, since = self._lock, 86400.0, None
        end = None if wait is None else time.monotonic() + wait
        while True:
            session = self._session = lock._holdfast._live()
            self._claim = str(uuid.uuid4())
            if self._cancelled:
                return
            left = longest if end is None else max(0, end - time.monotonic())
            body = dict(lock._body, claimId=self._claim, waitMs=int(left * 1000), pollMs=0)
            if session.name is not None:
                body["owner"] = self._owner(session.name)
            if since is not None:  # A claim that is made anew is no newer wish.
                body["latestSince"] = since
            try:
                sent, (status, answer) = _now(), session.nodes.ask("POST", lock._path, body, session.id)
                if status == 202 and "latest" in body and since is None:
                    since = body["latestSince"] = answer["revision"]
                while status == 202 and not session.is_over:
                    path = "/v1/claims/%s?pollMs=20000" % self._claim
                    sent, (status, answer) = _now(), session.nodes.ask("GET", path, session=session.id, held=20)
                if "maxHoldLeftMs" in answer and _now() - sent > 0.1:
                    # It counts from when the request was sent, and this one waited for the grant.
                    path = "/v1/claims/%s?pollMs=0" % self._claim
                    sent, (status, answer) = _now(), session.nodes.ask("GET", path, session=session.id)
                if answer.get("reason") == "wait-timeout" and end is not None:
                    # The answer to a repeated request says who has the lock.
                    status, answer = session.nodes.ask("POST", lock._path, body, session.id)
                if answer.get("code") == "already-held" and session.name is not None:
                    had, claim = _sequencers(answer["claim"]), answer["claim"]
                    if all(name in had or _bare(name) in had for name in lock._names):
                        self._claim, self._own = claim["claimId"], None
                        return self._begin(session, claim, sent)
                if status == 200 and answer.get("state") == "held" and not session.is_over:
                    return self._begin(session, answer, sent)
                if answer.get("code") == "claim-lost" and session.name is not None:
                    raise _lost(session.acknowledge() or [lock.name], answer)
                if end is None and status == 422 and longest == 86400 and "/waitMs" in str(answer.get("errors")):
                    settings = session.nodes.ask("GET", "/v1/cluster")[1].get("settings", {})
                    longest = settings.get("waitMsMax", 60000) / 1000
                    continue
            except BaseException:
                # Also after Ctrl-C: the claim may be held now or later. The thread that renews the session releases it.
                if self._is_own:
                    session.undone.add(self._claim)
                raise
            is_closed = answer.get("reason") == "session-closed" or answer.get("ended", {}).get("reason") == "closed"
            if session.name is not None and is_closed:
                raise NotAcquired("session-closed", "%s was not acquired: %s was released" % (self.name, session.name), answer)
            why = str(answer.get("reason" if answer.get("state") == "ended" else "code"))
            if session.is_over or why.startswith("session-"):
                session.end(answer.get("detail", "its session has ended"))
            elif session.name is not None and answer.get("code") == "already-waiting" and left > 0:
                time.sleep(min(0.5, left))  # Another program of the same name waits for something.
            elif end is not None or answer.get("reason") != "wait-timeout":
                raise _refusal(answer, self.name)

    @property
    def _is_own(self):
        """False for what stays with a name, because other programs may work under it. What nobody has heard of, the cluster takes back."""
        return self._session.name is None or self._own is not None

    def _owner(self, name):
        """Whose claim it is. A wait inside of a `with` that has permits for itself names the same owner, so that it is known to keep them."""
        around = [hold._own for hold in list(_holds) if hold._own and hold is not self and hold._caller == self._caller]
        if self._lock._only_permits:
            self._own = around[0] if around else str(uuid.uuid4())
        return self._own or (around[0] if around else name if len(name) <= 128 else _named(name))

    def _begin(self, session, answer, sent):
        self.sequencers = _sequencers(answer)
        for each in answer["resources"]:
            if each.get("noteOmitted"):  # The answer had no room for it.
                status, each = session.nodes.ask("GET", "/v1/locks/" + urllib.parse.quote(each["lock"], safe=""))
                if status >= 400:
                    raise _refusal(each)
            if "lock" in each:
                self.notes[each["lock"]] = each.get("note", "")
        self._revision = answer["revision"]
        # What the name has already may be more than this call has asked for.
        names = set(self._lock._names + [_bare(name) for name in self._lock._names])
        wanted = [each for each in answer["resources"] if each.get("semaphore") in names]
        self.slots = [slot for each in wanted for slot in each.get("slots", [])]
        self.fence, self.sequencer, self._why = answer["fence"], answer["resources"][0].get("sequencer"), None
        # The rest of a max_hold counts from when the request was sent, like a lease.
        self._until = sent + answer["maxHoldLeftMs"] / 1000 if "maxHoldLeftMs" in answer else float("inf")
        with session.mutex:
            session.holds.add(self)
            if self._claim in session.ended:
                self.lose("the cluster ended it: " + session.ended[self._claim])
            session.mutex.notify_all()

    def _cancel(self):
        """Gives back what another thread takes at this moment, or has just taken."""
        self._cancelled = True
        if self._claim is not None:
            self._give_back(timeout=2)
        self._forget()

    def _leave(self, kind):
        if self._is_left:
            return
        self._is_left, loss = True, None
        try:
            self.check()
        except LockLost as error:
            loss = error
        self._why, self._lock._last = self._why or "it was released", self
        self._forget()
        told = self._give_back()
        if loss is None and told is not None and told[0] >= 400:
            loss = LockLost("lock-lost", "%s is lost: %s" % (self.name, told[1].get("detail", told[0])))
        # If the body of the `with` raised an error, that error is more useful than the loss.
        if loss is not None and kind is None:
            raise loss

    def _part(self):
        with self._session.mutex:
            self._session.holds.discard(self)

    def _give_back(self, timeout=None):
        session = self._session
        self._part()
        return session.release(self._claim, timeout) if self._is_own and not session.is_over else None

    def _forget(self):
        self._caller = None, None
        try:
            _holds.remove(self)
        except ValueError:  # Another thread did it.
            pass

    # A hold can also be entered and left, like the lock that it comes from.
    def __enter__(self):
        return self._lock._enter(_PairedExit.pair_for(sys._getframe(1)))

    @_PairedExit
    def __exit__(self, hold, kind):
        _leave_all(self._lock._ending(hold or (None if self._is_left else self)), kind)


class Lock:
    """A lock, or permits of a semaphore, for `with` and `async with`. Both give a Hold.

    Threads and tasks may share this object. `fence`, `note`, `lost` and the methods are those of the caller's own hold, or else of the
    oldest one. Code that moves between threads must use the Hold instead. As with threading.Lock, a holder that takes an exclusive lock
    again waits for itself.

    After an explicit `hold = lock.__enter__()`, call `hold.__exit__(None, None, None)`. An explicit `lock.__exit__` does not identify a hold:
    if several were entered explicitly, all stay held until the last one has exited.
    """

    def __init__(self, holdfast, kind, name, body, wait):
        self.name, self._holdfast, self._wait = name, holdfast, wait
        self._path = "/v1/%s/%s:acquire" % (kind, urllib.parse.quote(name, safe="")) if kind else "/v1/claims"
        self._body = {key: value for key, value in body.items() if value is not None}
        self._names = _names(body["resources"]) if kind is None else [name]
        self._only_permits = kind == "semaphores" or kind is None and all("semaphore" in each for each in body["resources"])
        self._lost = threading.Event()  # For programs that ask for `lost` before the lock is held. It tells of every loss.
        self._last = Hold(self)
        self._unpaired, self._unpaired_exits = [], 0  # Holds that were entered explicitly, and how many of them have exited.

    def _new_hold(self):
        _look_for_fork()
        if all(hold._lock is not self for hold in list(_holds)):
            self._lost.clear()
        hold = Hold(self)
        _holds.append(hold)
        return hold

    @property
    def _hold(self):
        caller, held = _caller(), [hold for hold in list(_holds) if hold._lock is self and hold.fence is not None]
        own = [hold for hold in held if hold._caller == caller]
        return own[-1] if own else held[0] if held else self._last

    @property
    def fence(self):
        return self._hold.fence

    @property
    def sequencer(self):
        return self._hold.sequencer

    @property
    def lost(self):
        hold = self._hold
        return self._lost if hold is self._last else hold.lost

    @property
    def note(self):
        return self._hold.note

    def write(self, text, name=None):
        self._hold.write(text, name)

    def lose(self, why):
        self._hold.lose(why)

    def check(self):
        self._hold.check()

    def __enter__(self):
        return self._enter(_PairedExit.pair_for(sys._getframe(1)))

    def _enter(self, pair):
        hold = self._new_hold()
        thread, task = hold._caller
        # A wait here stops the event loop. If another task of the loop has a lock or waits for one, the wait might never end.
        others = [each._caller for each in list(_holds) if task is not None and not each.lost.is_set()]
        if self._wait == 0 or all(each[0] != thread or each[1] is task for each in others):
            return self._entered(hold._take(self._wait), pair)
        try:
            return self._entered(hold._take(0), pair)
        except NotAcquired as error:
            text = "%s. A plain `with` does not wait for it here, as that would stop the other tasks: use `async with`" % error
            raise NotAcquired(error.code, text, error.problem) from None

    @_PairedExit
    def __exit__(self, hold, kind):
        _leave_all(self._ending(hold), kind)

    async def __aenter__(self):
        pair = _PairedExit.pair_for(sys._getframe(1))
        hold = self._new_hold()
        try:
            return self._entered(await _in_thread(hold._take, self._wait), pair)
        except asyncio.CancelledError:
            await _to_the_end(hold._cancel)
            raise

    @_PairedExit
    async def __aexit__(self, hold, kind):
        await _to_the_end(_leave_all, self._ending(hold), kind)

    def _entered(self, hold, pair):
        with _unpaired_mutex:
            (self._unpaired if pair is None else pair).append(hold)
        return hold

    def _ending(self, hold):
        """The holds that an exit releases. `hold` is None if the exit does not identify one: then none is released that may be in use."""
        _look_for_fork()
        with _unpaired_mutex:
            ending = [] if hold is None else [hold]
            if hold is None:
                self._unpaired_exits += 1
            elif hold in self._unpaired:
                self._unpaired.remove(hold)
            if self._unpaired_exits >= len(self._unpaired):
                ending, self._unpaired, self._unpaired_exits = ending + self._unpaired, [], 0
            elif hold is None:
                text = "%s stays held until all its explicit __enter__ calls have exited. Use `with`, or call __exit__ on the hold."
                warnings.warn(text % self.name, RuntimeWarning, stacklevel=4)
            return ending


def _leave_all(holds, kind):
    """Releases every hold, even if one of them raises LockLost."""
    with contextlib.ExitStack() as stack:
        for hold in holds:
            stack.callback(hold._leave, kind)


def _caller():
    """The thread and, in asyncio, the task. Each of them has holds of its own."""
    try:
        return threading.get_ident(), asyncio.current_task()
    except RuntimeError:  # No event loop runs in this thread.
        return threading.get_ident(), None


def _in_thread(work, *arguments):
    """A future for `work` in a thread of its own. The threads of the event loop could all be busy with waiting."""
    future = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run():
        try:
            future.set_result(work(*arguments))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True, name="holdfast").start()
    return asyncio.wrap_future(future)


async def _to_the_end(work, *arguments):
    """Does `work` in a thread. If the task is cancelled meanwhile, it still waits for the end of `work`."""
    future = _in_thread(work, *arguments)
    try:
        await asyncio.shield(future)
    except asyncio.CancelledError:
        await asyncio.wait([future])
        raise


_clients = weakref.WeakSet()
_process = os.getpid()


def _look_for_fork():
    """A server that is written in C, such as uWSGI, may fork without telling Python."""
    if os.getpid() != _process:
        _after_fork()


def _after_fork():
    """Runs in the child. Sessions and holds stay with the parent, and a mutex may be locked by a thread that exists only there."""
    global _process, _unpaired_mutex
    _process, _unpaired_mutex = os.getpid(), threading.RLock()
    for client in list(_clients):
        client._mutex, client._session = threading.Lock(), None
    inherited = [hold for hold in _holds if hold._session is not None]
    _holds[:] = [hold for hold in inherited if hold._caller[0] == threading.get_ident()]
    for hold in inherited:  # Including those of other threads: the child may finalize their generators.
        hold._lock._unpaired, hold._lock._unpaired_exits = [each for each in hold._lock._unpaired if each in _holds], 0
        hold._why = hold._why or "it belongs to process %d, which took it before this one was forked" % os.getppid()
        hold._session.mutex, hold._session.why = threading.Condition(threading.RLock()), hold._why
        hold.lost, hold._lock._lost = threading.Event(), threading.Event()
        hold.lost.set()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


class Holdfast:
    """A client. Times are in seconds. Clients that wait behind this one see its `label`.

    With `as_`, the locks belong to that name, such as the id of a pipeline. All programs that say it are one holder, on any machine. Its
    locks stay until `release_all()`, or until nobody has used them for `ttl`. Permits end with their `with`.
    """

    def __init__(
        self, endpoints=None, ttl=None, lock_delay=None, label=None, token=None, ca=None, timeout=None, as_=None
    ):
        self._nodes, self._name = _Nodes(endpoints, token, ca, timeout), as_
        facts = {"ttlMs": _ms(ttl), "lockDelayMs": _ms(lock_delay), "label": label or _short(as_) or _label()}
        self._facts = {key: value for key, value in facts.items() if value is not None}
        self._mutex, self._session, self._closed = threading.Lock(), None, False
        _clients.add(self)

    def _live(self):
        _look_for_fork()
        with self._mutex:
            if self._closed:
                raise HoldfastError("closed", "this client was closed")
            if self._session is None or self._session.is_over:
                self._session = _Session(self._nodes, self._facts, self._name)
            return self._session

    def lock(self, name, wait=None, shared=False, max_hold=None, min_hold=None, latest=None, latest_number=None):
        """A lock, for `with` or `async with`. Raises NotAcquired after `wait` seconds. `wait=0` does not wait, None waits without limit.

        Of all calls that wait for the same with the same text in `latest`, only the newest goes on. The others raise NotAcquired.
        With `latest_number`, the newest is the one with the highest number, whoever asked last.
        A list is granted in one step: `lock(["acct/1", {"lock": "rates", "mode": "shared"}, {"semaphore": "db", "permits": 2}])`.
        """
        name = _one_form(name)
        mode, body = "shared" if shared else None, {"maxHoldMs": _ms(max_hold), "minHoldMs": _ms(min_hold)}
        body.update(latest=latest, latestNumber=latest_number)
        if isinstance(name, str):
            return Lock(self, "locks", name, dict(body, mode=mode), wait)
        things = [{"lock": each, "mode": mode or "exclusive"} if isinstance(each, str) else each for each in name]
        # A lock that is listed twice in the same mode counts once.
        keys = [(each["lock"], each.get("mode", "exclusive")) if "lock" in each else at for at, each in enumerate(things)]
        things = [each for at, each in enumerate(things) if keys.index(keys[at]) == at]
        return Lock(self, None, ", ".join(_names(things)), dict(body, resources=things), wait)

    def permits(self, name, count=1, capacity=None, wait=None, max_hold=None, slots=False):
        """Permits of a semaphore, for `with` or `async with`. With `capacity`, the semaphore is created if it does not exist.

        With `slots=True`, the hold says in `slots` which permits it has: numbers from 0 up to the capacity.
        """
        body = {"permits": count, "capacity": capacity, "slots": slots or None, "maxHoldMs": _ms(max_hold)}
        return Lock(self, "semaphores", _one_form(name), body, wait)

    def release_all(self):
        """Gives back everything that the name `as_` has, whoever took it. Raises LockLost if that was lost before."""
        with self._mutex:
            session, self._session = self._session, None
        if session is not None:
            session.close()
        path = "/v1/sessions/" + _named(self._name)
        status, answer = self._nodes.ask("GET", path)
        was = answer.get("ended") if status == 410 else answer
        lost = _refusal(answer, self._name) if status == 410 and was.get("lostHolds") else None
        if status == 200 and was.get("ended"):
            lost = _lost([name for each in was["ended"] for name in each.get("names", [])], answer)
        # With `createdAt`, a late copy of this request ends nothing that the name gets afterwards.
        if status in (200, 410):
            status, answer = self._nodes.ask("DELETE", path, {"createdAt": was["createdAt"]})
        if lost is not None:
            raise lost
        if status >= 400 and status != 404:
            raise _refusal(answer)

    def close(self):
        """Releases everything at once. After that, this client cannot take locks any more: create another Holdfast."""
        with self._mutex:
            session, self._session, self._closed = self._session, None, True
        if session is not None:
            session.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        await _to_the_end(self.close)


def _address(text):
    """The URL of a node. `10.0.3.7:7400` means `http://10.0.3.7:7400`."""
    try:
        parts = urllib.parse.urlsplit(text if "://" in text else "http://" + text)
        # A number alone would be read as an IPv4 address: the port 7400 would be 0.0.28.232.
        is_host = parts.hostname and not parts.hostname.isdigit()
        if parts.scheme in ("http", "https") and is_host and parts.port != 0:
            return parts.geturl().rstrip("/")
    except ValueError:  # The port is not a number.
        pass
    raise HoldfastError("setup", "%s is no address of a node; one is http://10.0.3.7:7400" % text)


def _encode_json(body):
    """Encodes as UTF-8. With ASCII escapes, the server would read two adjacent surrogates as one character, and store a different string."""
    try:
        return json.dumps(body, ensure_ascii=False).encode()
    except UnicodeEncodeError as error:
        raise HoldfastError("invalid", "A string contains the surrogate %a, which UTF-8 cannot encode." % error.object[error.start]) from None


def _named(name):
    """The id of the session that belongs to a name."""
    return "as." + hashlib.sha256(name.encode()).hexdigest()[:40]


def _short(name):
    """A long name without its middle."""
    return name if name is None or len(name) <= 128 else name[:40] + "\u2026" + name[-80:]


def _one_form(name):
    """macOS writes a letter with an accent as two characters. Both forms are one name."""
    if isinstance(name, str):
        return unicodedata.normalize("NFC", name)
    if isinstance(name, dict):
        return {key: _one_form(value) if key in ("lock", "semaphore") else value for key, value in name.items()}
    return [_one_form(each) for each in name]


def _bare(name):
    """The cluster reads "nightly " as "nightly"."""
    return "/".join(part.strip() for part in name.split("/"))


def _names(things):
    return [each.get("lock") or each.get("semaphore", "") for each in things]


def _sequencers(claim):
    return dict(zip(_names(claim["resources"]), (each.get("sequencer") for each in claim["resources"])))


def _ms(seconds):
    return None if seconds is None else int(seconds * 1000)


def _label():
    return "%s@%s" % (os.environ.get("USER") or "python", socket.gethostname())


def _lost(names, answer):
    text = "%s was lost, and others may have worked meanwhile" % ", ".join(names)
    return LockLost("lock-lost", text, answer)


def _printable(text):
    """Labels of others may have characters that control a terminal."""
    return "".join(each if each.isprintable() else "\ufffd" for each in text)


def _refusal(answer, name=None):
    code = answer.get("code") or answer.get("reason", "refused")
    if answer.get("ended", {}).get("lostHolds"):
        text = "what this name held was lost, and others may have worked meanwhile: release_all() says that you know it"
        return LockLost("lock-lost", text, answer)
    if name is None or code not in ("locked", "wait-timeout", "superseded", "deadlock"):
        return HoldfastError(code, answer.get("detail", code), answer)
    if code == "deadlock":
        return NotAcquired(code, "%s was not acquired: %s" % (name, answer.get("detail", code)), answer)
    by = [_printable(each.get("label") or each["sessionRef"]) for each in answer.get("blockedBy", [])]
    return NotAcquired(code, "%s was not acquired%s" % (name, ": %s has it" % by[0] if by else ""), answer)
