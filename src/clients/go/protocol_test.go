package holdfast

// Orders of events that a real cluster produces only by chance, against a scripted node.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	_ "time/tzdata"
)

// script maps the end of a path to a function that returns more fields for the response, such as "status".
type script map[string]func(client *Client, body object) object

// scriptedClient is granted every request. Its first claim is s_1, and it renews only when the test asks.
func scriptedClient(t *testing.T, s script) *Client {
	var client atomic.Pointer[Client]
	node := httptest.NewServer(asNode(func(w http.ResponseWriter, r *http.Request) {
		var body object
		json.NewDecoder(r.Body).Decode(&body)
		fields := object{
			"status": 200, "sessionRef": "s", "leaseMs": 60_000, "renewAfterMs": 900_000, "state": "held", "resources": []object{{"lock": "a"}},
		}
		for suffix, respond := range s {
			if strings.HasSuffix(r.URL.Path, suffix) {
				maps.Copy(fields, respond(client.Load(), body))
			}
		}
		w.WriteHeader(fields["status"].(int))
		json.NewEncoder(w).Encode(fields)
	}))
	t.Cleanup(node.Close)
	client.Store(newClient(t, Options{Endpoints: []string{node.URL}}))
	return client.Load()
}

func advanceClock(client *Client, by time.Duration) {
	client.clock.mutex.Lock()
	defer client.clock.mutex.Unlock()
	client.clock.missed += by
}

func mustRenew(t *testing.T, lock *Lock) response {
	t.Helper()
	renewal, err := lock.session.sendRenewal(background, 0)
	check(t, err)
	return renewal
}

func TestAloneCountsADeadlineFromTheRequest(t *testing.T) {
	t.Parallel()
	for _, grant := range []object{{"leaseMs": 100_000}, {"leaseMs": 900_000, "revokes": []object{{"claimId": "s_1", "leftMs": 100_000}}}} {
		client := scriptedClient(t, script{":keepalive": func(client *Client, _ object) object {
			advanceClock(client, 30*time.Second)
			return grant
		}})
		lock := mustLock(t, client, "a")
		mustRenew(t, lock)
		advanceClock(client, 40*time.Second)
		check(t, lock.Err())
		advanceClock(client, 30*time.Second)
		if !errors.Is(lock.Err(), ErrLost) {
			t.Error("still held after", grant)
		}
	}
}

func TestAloneResendsASlowRequestForASessionOnce(t *testing.T) {
	t.Parallel()
	ids := make(chan any, 10)
	client := scriptedClient(t, script{"/v1/sessions": func(client *Client, body object) object {
		advanceClock(client, 400*time.Second)
		if ids <- body["sessionId"]; len(ids) == 1 {
			return object{"status": 410, "code": "session-expired"}
		}
		return object{"leaseMs": 600_000}
	}})
	check(t, mustLock(t, client, "a").Err())
	if len(ids) != 3 {
		t.Fatal("requests:", len(ids))
	}
	if ended, opened, resent := <-ids, <-ids, <-ids; opened == ended || resent != opened {
		t.Error(ended, opened, resent)
	}
}

func TestAloneAcknowledgesAnEndedHoldOnlyAfterItsUnlock(t *testing.T) {
	t.Parallel()
	var isAcknowledged atomic.Bool
	lock := mustLock(t, scriptedClient(t, script{":keepalive": func(_ *Client, body object) object {
		isAcknowledged.CompareAndSwap(false, body["seen"] == 7.0)
		return object{"revision": 9, "ended": []object{{"claimId": "s_1", "reason": "revoked", "revision": 7}}}
	}}), "a")
	if seen := lock.session.acknowledgeable(0, mustRenew(t, lock)); seen >= 7 {
		t.Error("acknowledges revision", seen)
	}
	if err := lock.Unlock(); !errors.Is(err, ErrLost) {
		t.Error(err)
	}
	until(isAcknowledged.Load)
}

func TestAloneRetriesAKeepAliveWithinItsCall(t *testing.T) {
	t.Parallel()
	var tries atomic.Int32
	mustRenew(t, mustLock(t, scriptedClient(t, script{":keepalive": func(*Client, object) object {
		if tries.Add(1) == 1 {
			return object{"status": 503, "code": "no-leader"}
		}
		return nil
	}}), "a"))
}

func TestAloneSendsTheOffsetOfAKnownZone(t *testing.T) {
	t.Parallel()
	for zone, want := range map[string]any{"Asia/Kolkata": 19_800.0, "Mars/Olympus": nil} {
		offsets := make(chan any, 10)
		record := func(_ *Client, body object) object {
			offsets <- body["schedule"].(object)["utcOffsetSeconds"]
			return nil
		}
		client := scriptedClient(t, script{":start-attempt": record})
		ran, err := client.OnceScheduled(background, "a", Schedule{Expression: "@daily", TimeZone: zone}, nil)
		if offset := <-offsets; ran || err != nil || offset != want {
			t.Error(zone, ran, err, offset)
		}
	}
}

func TestAloneStartsNoCanceledJob(t *testing.T) {
	t.Parallel()
	work := func(context.Context, *Lock) error { return errors.New("it ran") }
	for _, isOnce := range []bool{false, true} {
		ctx, cancel := context.WithCancel(background)
		client := scriptedClient(t, script{
			":start-attempt": func(*Client, object) object { cancel(); return object{"due": true} },
		})
		var err error
		if isOnce {
			_, err = client.Once(ctx, "a", "k", work)
		} else {
			err = client.WithLock(ctx, "a", work, OverdueAfter(time.Hour))
		}
		if cancel(); !errors.Is(err, context.Canceled) {
			t.Error(isOnce, err)
		}
	}
}

func TestAloneReleasesAfterALapse(t *testing.T) {
	t.Parallel()
	var isReleased atomic.Bool
	client := scriptedClient(t, script{"/s_1": func(*Client, object) object { isReleased.Store(true); return nil }})
	lock := mustLock(t, client, "a")
	advanceClock(client, time.Minute)
	if err := lock.Unlock(); !errors.Is(err, ErrLost) {
		t.Error(err)
	}
	until(isReleased.Load)
}

func TestAloneWithdrawsAnAcquireThatIsCanceledInFlight(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(background)
	var isReleased atomic.Bool
	client := scriptedClient(t, script{
		"/v1/claims": func(*Client, object) object { cancel(); until(isReleased.Load); return nil },
		"/s_1":       func(*Client, object) object { isReleased.Store(true); return nil },
	})
	if _, err := client.Lock(ctx, "a"); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	until(isReleased.Load)
}

func TestAloneWithdrawsAFailedClaimUnlessItsOnlyTryWasRejected(t *testing.T) {
	t.Parallel()
	overloaded, forbidden := object{"status": 503, "code": "overloaded"}, object{"status": 403, "code": "forbidden"}
	for _, each := range []struct {
		tries       []object
		isWithdrawn bool
	}{
		{[]object{forbidden}, false},
		{[]object{overloaded, forbidden}, true},
		{[]object{{"status": 500, "code": "internal"}}, true},
	} {
		var tries atomic.Int32
		var isReleased atomic.Bool
		responses := each.tries
		client := scriptedClient(t, script{
			"/v1/claims": func(*Client, object) object { return responses[min(int(tries.Add(1)), len(responses))-1] },
			"/s_1":       func(*Client, object) object { isReleased.Store(true); return nil },
		})

		_, err := client.Lock(background, "a")

		if each.isWithdrawn {
			until(isReleased.Load)
		}
		if isOnlyTry := tries.Load() == 1; err == nil || !each.isWithdrawn && isOnlyTry && isReleased.Load() {
			t.Error(responses, err)
		}
	}
}
