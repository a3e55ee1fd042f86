"""Runs the cases that all client libraries share."""

import base64
import json
import math
from pathlib import Path

import pytest

from holdfast import NotRecorded, name_of
from holdfast._acknowledgment import next_seen
from holdfast._address_table import AddressTable
from holdfast._addresses import State
from holdfast._assignment import assign, key_lock_of, place_keys, workers_lock_of
from holdfast._backoff import (
    DEFAULT_TIMEOUT_SECONDS,
    REDIRECTS_MAX,
    backoff_seconds,
)
from holdfast._call_queue import CallQueue, QueuedCall
from holdfast._claims import Claim
from holdfast._classify import classify
from holdfast._clock import advance
from holdfast._credentials import decode_text, extract_certificates
from holdfast._endpoints import DEV_ENDPOINTS, Endpoints
from holdfast._hedges import hedge_seconds, next_hedge, retry_seconds
from holdfast._http import Response
from holdfast._lapse import RenewalHistory
from holdfast._lease import deadline_of, lease_of
from holdfast._loss import CLOSED, hold_ended, revoked
from holdfast._opening import next_opening_step
from holdfast._outcomes import has_term_failed, outcome_of
from holdfast._reports import REPORT_SECONDS, delivery_of, start_job_seconds
from holdfast._resends import OPEN_TRIES_MAX, RESEND_AFTER_SECONDS, may_resend
from holdfast._survey import Survey, describe_mismatch, has_majority

pytestmark = pytest.mark.pure

FOLDER = Path(__file__).resolve().parents[4] / "test" / "conformance" / "rules"
CASES = [
    (f"{path.stem}/{name}", case)
    for path in sorted(FOLDER.glob("*.json"))
    for name, cases in json.loads(path.read_bytes()).items()
    for case in cases
]
RULES = {}


def test_runs_every_rule():
    assert set(RULES) == {name for name, _ in CASES}


@pytest.mark.parametrize(("name", "case"), CASES, ids=[f"{name}: {case['name']}" for name, case in CASES])
def test_rule(name, case):
    assert RULES[name](case["given"]) == case["expect"]


def rule(name):
    return lambda run: RULES.setdefault(name, run)


def ms(seconds):
    return round(seconds * 1000)


def reply_of(given):
    text = json.dumps(given["body"]) if "body" in given else given["text"]
    response = Response(given["status"], given["headers"], text.encode())
    return classify(response, given.get("clusterId", ""), given.get("hasPrefix", False))


def end_of(given):
    """Returns the type of the work's exception, and the hold's loss."""
    error_type, reason = (
        {"threw": ValueError, "not-recorded": NotRecorded}.get(given["work"]),
        given.get("loss"),
    )
    return error_type, CLOSED if reason == "closed" else reason and hold_ended({"reason": reason})


@rule("responses/classify")
def run_classify(given):
    reply = reply_of(given)
    return {"verdict": reply.verdict.name.lower().replace("_", "-"), "needsToken": reply.needs_token}


@rule("retries/backoff")
def run_backoff(given):
    pause = backoff_seconds(given["pauses"], given.get("retryAfterMs", 0), given["ceilingMs"] / 1000)
    return {"pauseMs": ms(pause)}


@rule("retries/permanent")
def run_permanent(given):
    return {"isPermanent": reply_of(given).is_permanent}


@rule("retries/limits")
def run_limits(_):
    return {"timeoutMs": ms(DEFAULT_TIMEOUT_SECONDS), "redirectsMax": REDIRECTS_MAX}


@rule("call-queue/queue")
def run_queue(given):
    queue, calls, filled, chosen = CallQueue(), {}, [], []
    for step in given["steps"]:
        action, now = step["do"], step.get("atMs", 0) / 1000
        for _ in range(step.get("times", 1)):
            if action == "add":
                calls[step["id"]] = QueuedCall(step.get("deadlineMs", math.inf) / 1000)
                queue.add(calls[step["id"]], now)
            elif action == "next":
                call = queue.next(now)
                name = next((name for name, each in calls.items() if each is call), None)
                chosen.append(f"{name} is late" if call is not None and call.is_late else name)
            elif action == "fill":
                queue.add(QueuedCall(), now)
                filled.append(queue.next(now))
            elif action == "free":
                queue.free(filled.pop())
            elif action == "overload":
                queue.record_overload()
            elif action == "response":
                queue.record_response(step["tookMs"] / 1000)
            else:
                queue.record_give_up(calls[step["id"]], now)
    return {"chosen": chosen}


@rule("divide/locks")
def run_divide_locks(given):
    name = given["name"]
    return {"workersLock": workers_lock_of(name), "keyLock": key_lock_of(name, given["key"])}


@rule("divide/assign")
def run_assign(given):
    assignment = assign(set(given["workers"]), place_keys(set(given["keys"])))
    return {"workers": [assignment[key] for key in given["keys"]]}


@rule("names/encode")
def run_encode(given):
    return {"name": name_of(given["text"])}


@rule("resends/request")
def run_resend(given):
    held = given.get("pollMs", 0) / 1000
    return {"mayResend": may_resend(given["method"], given["path"], given.get("body", {}), held)}


@rule("resends/quiet")
def run_quiet(given):
    table = AddressTable([])
    for each in given["responses"]:
        table.record_latency(each["ms"] / 1000, each["result"] == "final", each["atMs"] / 1000)
        if each["result"] != "retryable":
            is_background, spans_election = each.get("isBackground", False), each.get("spansElection", False)
            table.record_load(each["result"] == "final", is_background, spans_election, each["atMs"] / 1000)
    return {"wasQuiet": table.was_quiet}


@rule("resends/rotation")
def run_rotation(given):
    table, rotates = AddressTable([]), []
    address = table.at("a")
    address.is_shared = given.get("isShared", False)
    for ms in given["atMs"]:
        if ms is None:
            table.record_success(address, 1, "")
        else:
            rotates.append(address.may_rotate(ms / 1000))
    return {"rotates": rotates}


@rule("resends/limits")
def run_resend_limits(given):
    return {"resendAfterMs": RESEND_AFTER_SECONDS * 1000, "openTriesMax": OPEN_TRIES_MAX}


@rule("addresses/endpoints")
def run_endpoints(given):
    return {"urls": Endpoints(given.get("endpoints", DEV_ENDPOINTS), given.get("isSecured", False)).given}


@rule("addresses/table")
def run_table(given):
    table, chosen, closed = AddressTable(given["configured"]), [], []
    for url in given["configured"] + given.get("discovered", []):
        table.at(url).node = url[0]
    for step in given["steps"]:
        action, now = step["do"], step.get("nowMs", 0) / 1000
        if action in ("call", "keepalive"):
            tried, pending = ([table.at(url) for url in step.get(key, [])] for key in ("tried", "pending"))
            chosen.append(table.pick(action == "keepalive", tried, pending))
        elif action in ("grow", "connect"):
            table.record_latency(2 if action == "grow" and not step.get("isQuiet") else 0, True, now)
            may_open = action == "connect" or table.may_grow(table.size, now, 1)
            chosen.append(table.next_to_open(now, action == "connect", lambda _: True) if may_open else None)
        elif action == "resize":
            closed += table.resize(step.get("keepAliveNodes"))
        elif action == "up":
            table.at(step["address"]).is_trusted = True
            table.record_success(table.at(step["address"]), step.get("term", 0), step.get("leader", ""))
        else:
            table.at(step["address"]).record_failure(State[action.upper()], now)
    return {"chosen": [each and each.url for each in chosen], "closed": [each.url for each in closed]}


@rule("keepalives/pause")
def run_pause(given):
    return {"pauseMs": ms(hedge_seconds(given["leftMs"] / 1000))}


@rule("keepalives/hedges")
def run_hedges(given):
    ages = [each / 1000 for each in given["pendingMs"]]
    index = next_hedge(ages, given.get("silentMs", math.inf) / 1000)
    if index is None:
        return {"action": "wait"}
    return {"action": "replace", "hedge": index} if index < len(ages) else {"action": "add"}


@rule("keepalives/retry")
def run_retry(given):
    pause = retry_seconds(given["pauses"], given.get("hasUntried", False), given.get("retryAfterMs", 0))
    return {"pauseMs": ms(pause)}


@rule("keepalives/lapse")
def run_lapse(given):
    history, now = RenewalHistory(0), given["renewedAgoMs"] / 1000
    history.wake_at = now - given["stalledMs"] / 1000
    for each in given["tries"]:
        history.record_failure(each["address"], each["result"])
    return {"text": history.explain(now)}


@rule("leases/lease")
def run_lease(given):
    first, *renewals = given["grants"]
    lease = lease_of(first["sentAtMs"] / 1000, first)
    for grant in renewals:
        lease = lease.renewed(lease_of(grant["sentAtMs"] / 1000, grant), grant["receivedAtMs"] / 1000)
    is_valid = lease.is_valid(given["nowMs"] / 1000)
    return {"validUntilMs": ms(lease.until), "renewAtMs": ms(lease.renew_at), "isValid": is_valid}


@rule("leases/revoke")
def run_revoke(given):
    claim = Claim("c", is_own=True)
    for revoke in given["revokes"]:
        claim.limit(deadline_of(revoke["sentAtMs"] / 1000, revoke["leftMs"]), revoked(""))
    return {"untilMs": ms(claim.until)}


@rule("leases/clock")
def run_clock(given):
    elapsed, offsets = 0, (0, 0)
    for sample in given["samples"]:
        elapsed, offsets = advance(offsets, sample["monotonicMs"] / 1000, sample["wallMs"] / 1000)
    return {"elapsedMs": ms(elapsed)}


@rule("acknowledgments/seen")
def run_seen(given):
    return {"seen": next_seen(given["seen"], given, given["inUse"], given.get("isNamedHolder", False))}


@rule("sessions/opening")
def run_opening(given):
    step = next_opening_step(
        (given["status"], given["body"]),
        given["elapsedMs"] / 1000,
        is_resent=given.get("isResent", False),
        is_replaced=given.get("isReplaced", False),
        is_named=given.get("isNamedHolder", False),
    )
    return {"action": step}


@rule("clusters/adoption")
def run_adoption(given):
    survey, current_id = Survey(), given.get("clusterId", "")
    for index, endpoint in enumerate(given["endpoints"]):
        for reported in [each["clusterId"] for each in endpoint for _ in range(each["times"])]:
            if not survey.record(str(index), reported, current_id):
                break
    return {"adopts": survey.successor(current_id)}


@rule("clusters/majority")
def run_majority(given):
    return {"hasMajority": has_majority(given["endpoints"], given["silent"])}


@rule("clusters/mixed")
def run_mixed(given):
    ids = {str(index): reported for index, reported in enumerate(given["clusterIds"]) if reported}
    return {"isMixed": describe_mismatch(ids) is not None}


@rule("outcomes/work")
def run_work(given):
    is_job = given["work"] in ("skipped", "recorded", "not-recorded")
    return outcome_of(*end_of(given), is_job=is_job, is_skipped=given["work"] == "skipped")


@rule("outcomes/term")
def run_term(given):
    return {"reportsFailure": has_term_failed(*end_of(given), given.get("isAskedToStop", False))}


@rule("reports/delivery")
def run_delivery(given):
    outcome = {key: given[key] for key in ("outcome", "jobKey") if key in given}
    return {"via": delivery_of(outcome, not given.get("isNamedHolder"), given.get("isMonitored", False))}


@rule("reports/timeouts")
def run_timeouts(given):
    return {"startJobMs": ms(start_job_seconds(given["timeoutMs"] / 1000)), "reportMs": ms(REPORT_SECONDS)}


@rule("files/decode")
def run_decode(given):
    try:
        return {"text": decode_text(base64.b64decode(given["base64"]))}
    except UnicodeError:
        return {"text": None}


@rule("certificates/extract")
def run_extract(given):
    return {"certificates": extract_certificates(given["text"])}
