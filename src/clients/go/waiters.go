package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// pollDuration is shorter than the request limits of common proxies.
	pollDuration = 10 * time.Second
	retryPause   = 200 * time.Millisecond
)

// waiters is the state of the one long poll that serves all of a session's waiting claims. The session's mutex guards it.
type waiters struct {
	waiting   map[*Lock]struct{}
	isPolling bool
	from      int64 // The running poll reports every change after this revision.
}

// awaitDecision returns the claim, which was waiting at the given revision, once it is held or has ended. An outage does not end the wait
// while the session is live.
func (l *Lock) awaitDecision(ctx context.Context, revision int64) (response, error) {
	s := l.session
	hold := time.Duration(0)
	mustFetch := s.client.isNamed()
	if mustFetch {
		// Other clients keep a named holder's session alive, so only a broken poll on the claim shows that this waiter has died.
		hold = pollDuration
	} else {
		mustFetch = !s.addWaiter(l, revision)
	}
	for {
		if !mustFetch {
			select {
			case <-ctx.Done():
				return response{}, context.Cause(ctx)
			case claim := <-l.decided:
				if claim.State != "" {
					return response{claimView: claim}, nil
				}
			}
		}
		claim, err := l.fetch(ctx, hold)
		isOutage := errors.Is(err, ErrUnavailable) && sleep(ctx, retryPause)
		if !isOutage && (err != nil || claim.State != "waiting") {
			return claim, err
		}
		mustFetch = isOutage || hold > 0
	}
}

// fetch reads the claim, long-polling for up to hold while it is waiting.
func (l *Lock) fetch(ctx context.Context, hold time.Duration) (response, error) {
	path := fmt.Sprintf("/v1/claims/%s?pollMs=%d", l.claim, hold.Milliseconds())
	found, err := l.session.request(ctx, request{method: "GET", path: path, session: l.session.id, held: hold})
	if found.Code == "not-found" {
		return response{claimView: claimView{State: "ended", Reason: "forgotten"}}, nil
	}
	return found, err
}

// addWaiter ensures that the poll is running. It returns false if the poll started after the revision, and so may miss the decision.
func (s *session) addWaiter(l *Lock, revision int64) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.waiting[l] = struct{}{}
	if !s.isPolling {
		s.isPolling, s.from = true, revision
		s.client.run(func() { s.poll(revision) })
	}
	return revision >= s.from
}

// poll runs until no claim is waiting.
func (s *session) poll(since int64) {
	for {
		path := fmt.Sprintf("/v1/sessions/%s/claims?since=%d&pollMs=%d", s.id, since, pollDuration.Milliseconds())
		polled, err := s.request(s.ctx, request{method: "GET", path: path, held: pollDuration})
		switch {
		case err == nil:
			since = polled.Revision
		case polled.Code == "session-expired":
			s.end(err)
			return
		case !sleep(s.ctx, retryPause):
			return
		}
		// After a rejection, such as of an expired token or an unknown session, each waiter finds out more by fetching its claim.
		if !s.deliver(polled.Claims, polled.Forgotten || rejectionIn(err) != nil) {
			return
		}
	}
}

// deliver passes decisions on, including to claims whose first response is still in flight. It returns false if the poll must stop.
func (s *session) deliver(claims []claimView, isIncomplete bool) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, claim := range claims {
		if l := s.pending[claim.ClaimID]; l != nil && claim.State != "waiting" {
			select {
			case <-l.decided: // Replace an older state.
			default:
			}
			l.decided <- claim
			delete(s.waiting, l)
		}
	}
	if isIncomplete {
		for _, l := range s.pending {
			offer(l.decided, claimView{})
		}
	}
	s.isPolling = len(s.waiting) > 0
	return s.isPolling
}
