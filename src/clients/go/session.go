package holdfast

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

var errMaxHold = &termination{"max-hold", "its maximum hold time elapsed"}

// session is one session in the cluster. One goroutine renews it, and another enforces its deadlines (Guarantees §1, rule 9).
type session struct {
	client  *Client
	id, ref string
	ttl     time.Duration
	cluster *identity
	ctx     context.Context // Ends with the session.
	cancel  context.CancelCauseFunc
	wake    chan struct{} // Signals a new deadline.
	renew   chan struct{} // Requests an early renewal.

	isLogging atomic.Bool
	isFake    bool // Every request succeeds without being sent. See newFakeLock.

	mutex       sync.Mutex
	lease       lease
	history     renewalHistory
	checkDue    time.Duration // When the deadlines should next be checked.
	renewal     response      // The last renewal, which was sent at renewalSent.
	renewalSent time.Duration
	claims      int64
	acks        []int64
	locks       map[*Lock]struct{} // Requested, or granted and not yet unlocked.
	pending     map[string]*Lock   // Requested, by claim ID.
	reported    map[string]error   // A named holder's losses that Unlock has already reported, by claim ID.
	abandoned   []*Lock            // The claims that were pending or being released when the client was closed.
	waiters
}

// open opens a session, or joins that of a named holder.
func (c *Client) open(ctx context.Context, ttl time.Duration, label string) (*session, error) {
	id := newID()
	if c.isNamed() {
		id = namedSessionID(c.options.As)
	}
	body := map[string]any{"label": label}
	if ttl != 0 {
		body["ttlMs"] = ttl.Milliseconds()
	}
	if len(c.options.Metadata) > 0 {
		body["metadata"] = c.options.Metadata
	}
	for isResent := false; ; {
		body["sessionId"] = id
		cluster := c.nodes.currentCluster() // If the check sees another, the opening restarts.
		if err := c.nodes.checkCluster(ctx); err != nil {
			return nil, err
		}
		sent := c.clock.now()
		opened, err := c.nodes.request(ctx, request{method: "POST", path: "/v1/sessions", body: body, cluster: cluster})
		facts := openingFacts{elapsed: c.clock.now() - sent, isResent: isResent, isReplaced: cluster.ctx.Err() != nil, isNamed: c.isNamed()}
		step := nextOpeningStep(opened, err, facts)
		switch step {
		case openingUse:
			return c.startSession(id, cluster, sent, opened), nil
		case openingFail:
			if opened.Ended.session.LostHolds && c.isNamed() {
				err = lostError("everything held by "+c.options.As, err)
			}
			return nil, err
		case openingNewID:
			id = newID()
		}
		isResent = step == openingResend
	}
}

func (c *Client) startSession(id string, cluster *identity, sent time.Duration, opened response) *session {
	s := &session{
		client: c, id: id, ref: opened.SessionRef, ttl: milliseconds(opened.TTLMs), cluster: cluster,
		wake: make(chan struct{}, 1), renew: make(chan struct{}, 1),
		lease: leaseOf(sent, opened), history: renewalHistory{renewedAt: sent, tries: map[string]string{}}, checkDue: c.clock.now(),
		locks: map[*Lock]struct{}{}, pending: map[string]*Lock{}, reported: map[string]error{},
		waiters: waiters{waiting: map[*Lock]struct{}{}},
	}
	s.ctx, s.cancel = context.WithCancelCause(c.ctx)
	c.run(s.enforceDeadlines)
	c.run(func() { s.keepAlive(leaseOf(sent, opened).renewAt) })
	return s
}

// request sends a request that only the session's own cluster may serve.
func (s *session) request(ctx context.Context, r request) (response, error) {
	if s.isFake {
		return response{}, nil
	}
	r.cluster = s.cluster
	return s.client.nodes.request(ctx, r)
}

// register creates a claim before its request is sent, because a poll or renewal may report on it before the response arrives.
func (s *session) register(ctx context.Context, a *acquisition) *Lock {
	l, held := newLock(s, a.claimSpec), heldIn(ctx)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	// The cluster rejects a delayed duplicate of a numbered claim forever. The clients of a named holder cannot share a counter.
	s.claims++
	if l.claim = fmt.Sprintf("%s_%d", s.ref, s.claims); s.client.isNamed() {
		l.claim = newID()
	}
	l.outer = s.sharerAmong(held, a.resources)
	if l.owner = s.ownerAmong(held); l.owner == nil || l.outer != nil || a.isDetached {
		l.owner = &owner{id: l.claim}
	}
	l.owner.claims++
	s.locks[l], s.pending[l.claim] = struct{}{}, l
	if s.ctx.Err() != nil {
		l.lose(context.Cause(s.ctx))
	}
	return l
}

// recordFinal takes the final response to a claim. The next acquire lets the cluster forget that claim.
func (s *session) recordFinal(claim claimView) {
	if claim.Ack > 0 {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.acks = append(s.acks, claim.Ack)
	}
}

// addAcks moves pending acks into an acquire's body, which lets the cluster forget those claims.
func (s *session) addAcks(body map[string]any) {
	const acksMax = 64
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if count := min(len(s.acks), acksMax); count > 0 {
		body["acks"], s.acks = s.acks[:count:count], s.acks[count:]
	}
}

// restoreAcks keeps those of a request that got no final response, for the next request.
func (s *session) restoreAcks(body map[string]any) {
	acks, _ := body["acks"].([]int64)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.acks = append(s.acks, acks...)
}

// forget records that no work runs under the claim, so that its end may be acknowledged.
func (s *session) forget(l *Lock) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.locks, l)
	delete(s.pending, l.claim)
	delete(s.waiting, l)
}

func (s *session) end(why error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.endLocked(why)
}

func (s *session) endLocked(why error) {
	if s.ctx.Err() == nil && why != errReleasedAll {
		s.client.reportState(StateLost)
	}
	s.cancel(why)
	for l := range s.locks {
		l.lose(context.Cause(s.ctx))
	}
}

func (s *session) isLive() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.isLiveLocked(s.client.clock.now())
}

// isLiveLocked ends the session if its lease has run out, or its cluster was replaced.
func (s *session) isLiveLocked(now time.Duration) bool {
	s.history.recordTimer(s.checkDue, now)
	if s.ctx.Err() == nil && s.cluster.ctx.Err() != nil {
		s.endLocked(replacedError())
	} else if s.ctx.Err() == nil && !s.lease.isValid(now) {
		s.endLocked(&lapseError{s.history.explain(now), s.history.failure})
	}
	return s.ctx.Err() == nil
}

// enforceDeadlines reports every loss in time. It sends no requests, so a slow response cannot delay it.
func (s *session) enforceDeadlines() {
	defer context.AfterFunc(s.cluster.ctx, func() { signal(s.wake) })()
	for left := s.checkDeadlines(); left > 0; left = s.checkDeadlines() {
		sleepUnless(s.ctx, left, s.wake)
	}
	s.end(context.Cause(s.ctx))
}

// checkDeadlines ends whatever is due. It returns the time until the next check, or 0 if the session has ended.
func (s *session) checkDeadlines() time.Duration {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	now := s.client.clock.now()
	if !s.isLiveLocked(now) {
		return 0
	}
	// At most a second, because timers do not advance while the machine is suspended.
	next := min(s.lease.until, now+time.Second)
	if now < s.lease.jeopardyAt {
		next = min(next, s.lease.jeopardyAt)
		s.client.reportState(StateHealthy)
	} else {
		s.client.reportState(StateJeopardy)
	}
	for l := range s.locks {
		if now >= l.until {
			l.lose(l.untilCause)
		} else {
			next = min(next, l.until)
		}
	}
	s.checkDue = next
	return next - now
}

// keepAlive renews the session, first at the time due. A failed renewal does not end the lease; only the clock does.
func (s *session) keepAlive(due time.Duration) {
	var seen int64
	for sleepUnless(s.ctx, due-s.client.clock.now(), s.renew) {
		sent := s.client.clock.now()
		renewal, err := s.sendRenewal(s.ctx, seen)
		if err != nil {
			s.logFailure(err)
			due = s.client.clock.now() + retryPause/2
			continue
		}
		due = leaseOf(sent, renewal).renewAt
		if upTo := s.acknowledgeable(seen, renewal); upTo > seen {
			seen, due = upTo, 0 // Other clients are blocked until the acknowledgment arrives.
		}
	}
}

// logFailure uses another goroutine, because the application's log handler may block.
func (s *session) logFailure(err error) {
	if s.ctx.Err() == nil && !s.isLogging.Swap(true) {
		go func() {
			defer s.isLogging.Store(false)
			s.client.warn(s.ctx, "holdfast: session renewal failed, retrying", err)
		}()
	}
}

// renewSoon lets the cluster reassign a lost lock without waiting for the next regular renewal.
func (s *session) renewSoon() { signal(s.renew) }

// isUnknown reports whether the cluster no longer has the session.
func (s *session) isUnknown(ctx context.Context) bool {
	renewal, err := s.sendRenewal(ctx, 0)
	return renewal.Code != "" && isSessionOver(err)
}

// sendRenewal sends one keepalive and applies its result.
func (s *session) sendRenewal(ctx context.Context, seen int64) (response, error) {
	s.mutex.Lock()
	sent := s.client.clock.now()
	timeout := max(s.lease.until-sent, retryPause)
	s.mutex.Unlock()
	r := request{method: "POST", path: "/v1/sessions/" + s.id + ":keepalive", timeout: timeout, isRenewal: true, cluster: s.cluster}
	r.body = map[string]any{"seen": seen}
	var logOnce sync.Once
	r.onFailure = func(address string, why error) {
		failure := fmt.Errorf("%w: %s: %w", ErrUnavailable, address, why)
		if s.client.clock.now()-sent > timeout/2 { // An ordinary failover deserves no warning.
			logOnce.Do(func() { s.logFailure(failure) })
		}
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.history.tries[address], s.history.failure = why.Error(), failure
	}
	renewal, err := s.client.nodes.keepAlive(ctx, s.ctx, r)

	s.mutex.Lock()
	defer s.mutex.Unlock()
	switch now := s.client.clock.now(); {
	case !s.isLiveLocked(now):
		return renewal, context.Cause(s.ctx)
	case renewal.Code != "" && isSessionOver(err): // Without a response, err may wrap the loss of another session's lock.
		s.endLocked(err)
	case err != nil && ctx.Err() == nil:
		s.history.failure = err
	case err == nil:
		s.history.recordRenewal(sent)
		s.lease = s.lease.renewed(leaseOf(sent, renewal), now)
		s.renewal, s.renewalSent = renewal, sent
		for l := range s.locks {
			s.applyRenewal(l)
		}
		signal(s.wake)
	}
	return renewal, err
}

// applyRenewal applies what the last renewal reported about the lock. The caller holds the mutex.
func (s *session) applyRenewal(l *Lock) {
	for _, revoke := range s.renewal.Revokes {
		if revoke.ClaimID == l.claim {
			l.limit(s.renewalSent+milliseconds(revoke.LeftMs), revokedError(revoke.Reason))
			l.revocation = &Revocation{Reason: revoke.Reason, Deadline: time.Now().Add(l.until - s.client.clock.now())}
		}
	}
	for _, end := range s.renewal.Ended.holds {
		if end.ClaimID == l.claim {
			l.lose(endError(end.Reason, end.Note))
		}
	}
}

// endError explains why the cluster has ended a hold.
func endError(reason, note string) error {
	switch reason {
	case "revoked":
		return revokedError(note)
	case "max-hold":
		return errMaxHold
	}
	return errors.New("the cluster ended it: " + reason)
}

func revokedError(reason string) error {
	return &termination{"revoked", "an operator revoked it (" + reason + ")"}
}

// acknowledgeable applies nextSeen to the claims that are in use now.
func (s *session) acknowledgeable(seen int64, renewal response) int64 {
	if len(renewal.Ended.holds) == 0 {
		return seen
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	isInUse := map[string]bool{}
	for l := range s.locks {
		isInUse[l.claim] = true
	}
	return nextSeen(seen, renewal, isInUse, s.client.isNamed())
}
