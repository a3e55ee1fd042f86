package holdfast

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// claimWaitMax is the longest wait that the API allows for one claim. A call that waits longer sends another claim.
	claimWaitMax = 24 * time.Hour
	// spentWaitTimeout is the deadline of a call whose MaxWait has no time left.
	spentWaitTimeout = 100 * time.Millisecond
)

// Lock waits until the lock is held. If ctx ends first, the client leaves the queue, and the error names the holder and wraps ctx.Err().
// Once Lock has returned, ctx has no effect on the lock.
//
// Locks are not reentrant. If ctx derives from Lock.Context, a wait that could never succeed fails with ErrDeadlock, and a shared lock that
// is nested in a shared hold of the same lock skips the queue. Otherwise, as with sync.Mutex, a goroutine that acquires the same lock twice
// waits for itself.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	return c.acquire(ctx, []Resource{{Name: name}}, claimWaitMax, options)
}

// TryLock is like Lock, but returns ErrLocked instead of waiting.
func (c *Client) TryLock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	return c.acquire(ctx, []Resource{{Name: name}}, 0, options)
}

// LockAll acquires up to 64 resources atomically. It holds none of them while it waits, so their order cannot cause a deadlock.
func (c *Client) LockAll(ctx context.Context, resources []Resource, options ...LockOption) (*Lock, error) {
	return c.acquire(ctx, resources, claimWaitMax, options)
}

// TryLockAll is like LockAll, but returns ErrLocked instead of waiting.
func (c *Client) TryLockAll(ctx context.Context, resources []Resource, options ...LockOption) (*Lock, error) {
	return c.acquire(ctx, resources, 0, options)
}

// WithLock waits for the lock, runs work under it, and unlocks, even if work panics. The context of work derives from ctx, and also ends
// when the lock is lost. The error then matches ErrLost, even if work succeeded. To limit only the wait, use MaxWait.
func (c *Client) WithLock(ctx context.Context, name string, work Work, options ...LockOption) error {
	l, err := c.Lock(ctx, name, forWork(options)...)
	if err != nil {
		return err
	}
	return c.runWork(ctx, l, &workRun{caller: ctx}, work)
}

// acquisition is the state of one call, which may send several claims.
type acquisition struct {
	*claimSpec
	client     *Client
	wait       time.Duration
	isDetached bool   // The call does not use the owner in its context.
	blocked    *Error // Set once the call has waited.
}

func (c *Client) acquire(ctx context.Context, resources []Resource, wait time.Duration, options []LockOption) (*Lock, error) {
	spec, err := newClaimSpec(resources, options)
	if err != nil {
		return nil, err
	}
	l, err := c.acquireSpec(ctx, spec, wait)
	if err != nil {
		c.reportCall(ctx, spec, outcomeWithoutGrant(err))
	} else if !spec.isForWork {
		c.reportCall(ctx, spec, "acquired")
	}
	return l, err
}

func (c *Client) acquireSpec(ctx context.Context, spec *claimSpec, wait time.Duration) (*Lock, error) {
	if !c.drain.admit(c.isNested(ctx)) {
		return nil, ErrClosed
	}
	defer c.drain.add(-1)
	a := &acquisition{claimSpec: spec, client: c, wait: wait, isDetached: spec.hasOwnOwner}
	if spec.maxWait != nil && *spec.maxWait == 0 {
		a.wait = 0
	} else if spec.maxWait != nil {
		limit := *spec.maxWait
		if limit < time.Millisecond {
			a.wait, limit = 0, spentWaitTimeout
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		ctx = limited
	}
	waiting, stop := c.untilShutdown(ctx)
	defer stop()
	l, err := a.run(waiting)
	if err != nil {
		if waiting.Err() != nil && ctx.Err() == nil {
			err = ErrClosed
		}
		return nil, a.failure(ctx, err)
	}
	l.delayShutdown()
	l.announce(ctx, time.Since(a.begun))
	return l, nil
}

func (a *acquisition) run(ctx context.Context) (*Lock, error) {
	for {
		s, err := a.client.live(ctx)
		if err != nil {
			return nil, err
		}
		p, err := a.takePlace(ctx)
		if err != nil {
			return nil, err
		}
		l, last, err := a.attempt(ctx, s, p)
		if err == nil {
			return l, nil
		}
		if ctx.Err() == nil && a.client.ctx.Err() == nil {
			err = a.prepareRetry(ctx, s, last, err)
		}
		if err != nil {
			return nil, err
		}
	}
}

// takePlace returns nil for a call that is nested in a hold, which must not wait behind acquires that may need that hold's release.
func (a *acquisition) takePlace(ctx context.Context) (*place, error) {
	held, _ := ctx.Value(heldKey{}).([]*Lock)
	if slices.ContainsFunc(held, func(l *Lock) bool { return l.term == nil && l.ctx.Err() == nil }) {
		return nil, nil
	}
	return a.client.nodes.takePlace(ctx, a.wait == 0)
}

// failure returns the error for the caller. It names the holder if the caller gave up while waiting.
func (a *acquisition) failure(ctx context.Context, err error) error {
	switch {
	case a.client.ctx.Err() != nil && ctx.Err() == nil:
		err = ErrClosed
	case ctx.Err() != nil && a.blocked != nil:
		a.blocked.cause, err = contextError(ctx), a.blocked
	case ctx.Err() == context.DeadlineExceeded && (err == ctx.Err() || err == context.Cause(ctx)):
		err = fmt.Errorf("%w: no node has responded yet (%w)", ErrUnavailable, contextError(ctx))
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		err = fmt.Errorf("%w (%w)", err, ctx.Err())
	}
	if a.blocked != nil {
		a.client.emit(ctx, Event{Kind: WaitFailed, Name: a.name, Waited: time.Since(a.begun), Err: err})
	}
	return err
}

// withdraw ends the claim in the background, and waits briefly for that: the process may exit next, and the lock would then go to it.
func (a *acquisition) withdraw(ctx context.Context, l *Lock) {
	timeout := 100 * time.Millisecond
	if a.blocked != nil && ctx.Err() != context.DeadlineExceeded { // The claim is known to be queued, and the caller has time.
		timeout = time.Second
	}
	done := make(chan struct{})
	if a.client.run(func() { l.release(func(error) { close(done) }) }) {
		sleepUnless(context.Background(), timeout, done)
		return
	}
	a.client.mutex.Lock()
	mayLinger := a.client.running > 0
	a.client.mutex.Unlock()
	if mayLinger || a.client.drain.hasTimedOut() || l.session.unreleased() != nil { // The client is closing, but its session may be left to expire.
		go func() {
			defer close(done)
			r := l.releaseRequest(closeTimeout)
			_, _ = l.session.request(context.Background(), r)
			a.client.nodes.disconnect()
		}()
		sleepUnless(context.Background(), timeout, done)
	}
}

// attempt sends one claim. If it returns an error, the claim has ended or is being withdrawn, so it cannot become a ghost grant.
func (a *acquisition) attempt(ctx context.Context, s *session, p *place) (*Lock, response, error) {
	l := s.register(ctx, a)
	ctx, stop := joined(ctx, l.ctx)
	defer stop()
	body := maps.Clone(a.fields)
	body["claimId"], body["waitMs"], body["pollMs"] = l.claim, a.claimWait(ctx).Milliseconds(), 0
	r := request{method: "POST", path: "/v1/claims", session: s.id, body: body, place: p}
	if a.client.isNamed() {
		a.addNamedFields(body)
	} else {
		r.operation = "acquire"
		body["owner"], body["onDisconnect"] = l.owner.id, "keep"
	}
	if l.outer != nil && body["beside"] == nil {
		body["beside"] = l.outer.claim
	}
	if a.isStandby {
		body["standby"] = true
		if a.schedule != nil {
			body["schedule"] = a.schedule
		}
	}
	s.addAcks(body)
	sent := a.client.clock.now()
	last, err := s.request(ctx, r)
	if p.end(ctx, last); last.verdict != final {
		s.restoreAcks(body)
	}
	isUnapplied := last.isUnapplied
	if err == nil && last.State == "waiting" {
		a.reportWait(ctx, last.claimView)
		last, err = l.awaitDecision(ctx, last.Revision)
	}
	if a.client.isNamed() && last.Code == "already-held" && a.isCoveredBy(last.Claim) && !s.hasElapsed(last.Claim) {
		last.claimView, err = last.Claim, nil
	}
	if err == nil && last.State == "held" {
		if err = l.accept(ctx, a.resources, last.claimView, sent); err == nil {
			return l, last, nil
		}
	}
	s.forget(l)
	if isUnapplied || err == nil || a.client.isNamed() {
		// A named holder's claim is not released, because its other clients may be using it. If it is still waiting, the cluster cancels it
		// once it is no longer polled.
		s.disown(l)
		s.recordFinal(last.claimView)
	} else {
		a.withdraw(ctx, l)
	}
	if err == nil {
		if last.Reason == "max-hold" {
			s.renewSoon()
			return nil, last, lostError(a.name, errMaxHold)
		}
		err = notAcquired(a.name, last.Reason, last.claimView)
	} else if last.Code == "locked" {
		err = notAcquired(a.name, last.Code, last.claimView)
	} else if last.Reason == "queue-too-long" {
		err = notAcquired(a.name, "wait-timeout", last.claimView)
	}
	return nil, last, err
}

// claimWait tells the leader how long the caller can wait. The margin lets the context end first, even if the clocks drift.
func (a *acquisition) claimWait(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return a.wait
	}
	left := max(0, min(a.wait, time.Until(deadline)))
	return min(a.wait, left+left/20+50*time.Millisecond)
}

func (a *acquisition) reportWait(ctx context.Context, claim claimView) {
	isFirst := a.blocked == nil
	a.blocked = notAcquired(a.name, "wait-timeout", claim)
	if !isFirst {
		return
	}
	if a.fields["latest"] != nil { // A resubmitted claim must not displace a newer one.
		a.fields["latestSince"] = claim.Revision
	}
	a.client.emit(ctx, Event{Kind: Waiting, Name: a.name, Holder: claim.blocker()})
}

// prepareRetry returns nil if the call should send another claim after err, and otherwise the error for the caller.
func (a *acquisition) prepareRetry(ctx context.Context, s *session, last response, err error) error {
	rejection := rejectionIn(err)
	if rejection != nil && (strings.HasPrefix(rejection.Code, "session-") || last.Code == "not-found" && s.isUnknown(ctx)) {
		s.end(err)
	}
	switch {
	case !s.isLive():
		if why := rejectionIn(context.Cause(s.ctx)); a.client.isNamed() && why != nil && strings.HasSuffix(why.Reason, "closed") {
			// The holder's work is over, so this call must not start a new session under its name.
			return notAcquired(a.name, "locked", claimView{Reason: "session-closed"})
		}
		return nil
	case rejection == nil || errors.Is(err, ErrLost) || last.Reason == "queue-too-long":
		return err
	case hasCode(err, "cancelled", "wait-timeout", "forgotten"), last.Code == "claim-conflict" && last.Forgotten,
		last.Code == "claim-ended" && last.Reason != "revoked":
		return nil
	case last.Code == "invalid" && strings.Contains(rejection.Detail, "waitMs"):
		cluster, failure := a.client.nodes.request(ctx, request{method: "GET", path: "/v1/cluster", isDirect: true})
		if longest := milliseconds(cluster.Settings.WaitMsMax); failure == nil && longest < a.wait {
			a.wait = longest
			return nil
		}
	case a.client.isNamed():
		return a.prepareNamedRetry(ctx, s, last, err)
	case !a.isDetached && a.needsOwnOwner(last):
		a.isDetached = true
		return nil
	}
	return err
}
