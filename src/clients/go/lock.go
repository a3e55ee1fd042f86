package holdfast

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// outageTimeout is how long the requests that free a claim are retried.
const outageTimeout = 24 * time.Hour

// Lock is a granted lock, set of permits, or atomic multi-lock acquisition.
type Lock struct {
	name, claim string
	fence       int64
	jobKey      string // Set before the work starts.
	spec        *claimSpec
	session     *session
	owner       *owner
	outer       *Lock                // An enclosing hold that shares one of its locks, or nil.
	term        *term                // Nil unless the lock is a leader's.
	guard       atomic.Pointer[Lock] // While set, losing that lock loses this one. See once.
	decided     chan claimView       // From the session's poll. An empty view means that the claim must be fetched.
	ctx         context.Context      // Ends when the lock is lost or unlocked.
	cancel      context.CancelCauseFunc

	until      time.Duration // When a revoke or MaxHold ends the hold. The session's mutex guards this and untilCause.
	untilCause error
	revocation *Revocation // Also guarded by the session's mutex.

	mutex     sync.Mutex // Guards the next three fields. Never acquire the session's mutex while holding it.
	resources []resourceView
	contexts  map[context.Context]context.CancelCauseFunc
	isCounted bool // By the client's drain.

	writing  sync.Mutex // Serializes note writes, and guards revision.
	revision int64      // The claim's latest known revision.

	callerCtx     context.Context // For events.
	grantedAt     time.Time
	isEndReported atomic.Bool

	outcome           atomic.Pointer[map[string]any] // The fields that the release reports.
	beforeLateRelease atomic.Pointer[func()]         // Runs before a release that follows a lapse, and may replace the outcome.
	unlock            sync.Once
	unlocked          chan struct{} // Closed once result is set.
	result            error
}

func newLock(s *session, spec *claimSpec) *Lock {
	l := &Lock{name: spec.name, spec: spec, session: s, until: math.MaxInt64, decided: make(chan claimView, 1), unlocked: make(chan struct{})}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// accept takes over a grant that was requested at the time sent. It returns an error if the hold is no longer valid.
func (l *Lock) accept(ctx context.Context, requested []Resource, claim claimView, sent time.Duration) error {
	s := l.session
	s.mutex.Lock()
	delete(s.pending, l.claim)
	delete(s.waiting, l)
	if s.client.isNamed() { // The grant may be that of another claim of the same holder.
		l.claim = claim.ClaimID
		s.applyRenewal(l)
	}
	s.mutex.Unlock()
	if now := s.client.clock.now(); claim.MaxHoldLeftMs != nil && now-sent > 100*time.Millisecond {
		// The time left counts from the request, so without a fresh one the wait would shorten the hold.
		fresh, err := l.fetch(ctx, 0)
		if err != nil {
			return err
		} else if fresh.State != "held" {
			return lostError(l.name, errors.New("the cluster ended it: "+fresh.Reason))
		}
		claim, sent = fresh.claimView, now
	}
	l.fence, l.revision = claim.Fence, claim.Revision
	for _, r := range requested {
		i := indexOf(claim.Resources, r.Name)
		if i < 0 {
			return fmt.Errorf("the cluster's grant does not include %s", r.Name)
		}
		granted := claim.Resources[i]
		if granted.NoteOmitted {
			found, err := s.request(ctx, request{method: "GET", path: lockPath(granted.Lock)})
			if err != nil {
				return err
			}
			granted.Note = found.Note
		}
		l.resources = append(l.resources, granted)
	}
	if claim.MaxHoldLeftMs != nil {
		s.mutex.Lock()
		l.limit(sent+milliseconds(*claim.MaxHoldLeftMs), errMaxHold)
		s.mutex.Unlock()
	}
	return l.Err()
}

// Name returns the name of the lock or semaphore. After LockAll, it returns all names, separated by commas.
func (l *Lock) Name() string { return l.name }

// Fence returns the fencing token, which increases with every grant. Send it with each write that the lock protects, so that the resource
// can reject a stale holder.
func (l *Lock) Fence() int64 { return l.fence }

// Sequencer returns a string that identifies this grant. A resource can check it with the cluster or with package fencing. After LockAll,
// it is that of the first resource.
func (l *Lock) Sequencer() string { return l.granted()[0].Sequencer }

// Sequencers returns the sequencer of each resource, by name.
func (l *Lock) Sequencers() map[string]string { return sequencersOf(l.granted()) }

// SignedSequencers is like Sequencers, but has the cluster sign them, for a resource that cannot trust its clients. The cluster must have
// certificates.
func (l *Lock) SignedSequencers(ctx context.Context) (map[string]string, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	ctx, stop := joined(ctx, l.ctx)
	defer stop()
	signed, err := l.post(ctx, ":sign", map[string]any{})
	if err != nil {
		return nil, err
	}
	return sequencersOf(signed.Resources), nil
}

func sequencersOf(resources []resourceView) map[string]string {
	sequencers := map[string]string{}
	for _, r := range resources {
		sequencers[r.name()] = r.Sequencer
	}
	return sequencers
}

// Slots returns the numbers of permits that were requested with slots. No other current holder has the same numbers.
func (l *Lock) Slots() []int {
	var slots []int
	for _, r := range l.granted() {
		slots = append(slots, r.Slots...)
	}
	return slots
}

func (l *Lock) granted() []resourceView {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return slices.Clone(l.resources)
}

// Context returns a copy of ctx that also ends when the lock is lost or unlocked; context.Cause reports why. Use it for the work under the
// lock, and to acquire further locks, which enables deadlock detection.
func (l *Lock) Context(ctx context.Context) context.Context {
	// Canceling a context calls methods of its parent. With this one in between, the application's do not run under the client's mutexes.
	parent, detach := context.WithCancel(ctx)
	ctx, cancel := context.WithCancelCause(withHeld(parent, l))
	context.AfterFunc(ctx, func() { // A lock that is held for days must not retain every context that has ended.
		detach()
		l.mutex.Lock()
		defer l.mutex.Unlock()
		delete(l.contexts, ctx)
	})
	_ = l.Err()
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.ctx.Err() != nil || ctx.Err() != nil {
		cancel(context.Cause(l.ctx))
		return ctx
	}
	if l.contexts == nil {
		l.contexts = map[context.Context]context.CancelCauseFunc{}
	}
	l.contexts[ctx] = cancel
	return ctx
}

// delayShutdown makes Shutdown wait until the lock is unlocked or lost.
func (l *Lock) delayShutdown() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.isCounted = l.ctx.Err() == nil; l.isCounted {
		l.session.client.drain.add(1)
	}
}

// Err returns nil while the lock can be relied on. Call it before an irreversible step. It reads the clock, so it is correct even right
// after the process was paused.
func (l *Lock) Err() error {
	if guard := l.guard.Load(); guard != nil {
		if err := guard.Err(); errors.Is(err, ErrLost) {
			l.end(err)
		}
	}
	s := l.session
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if now := s.client.clock.now(); !s.isLiveLocked(now) {
		l.lose(context.Cause(s.ctx))
	} else if now >= l.until {
		l.lose(l.untilCause)
	}
	return context.Cause(l.ctx)
}

// Revocation is an operator's pending revoke.
type Revocation struct {
	Reason   string
	Deadline time.Time // When the lock will be lost.
}

// Revocation returns the pending revoke, if there is one. The client learns of it with its next renewal.
func (l *Lock) Revocation() (Revocation, bool) {
	if l.Err() != nil {
		return Revocation{}, false
	}
	l.session.mutex.Lock()
	defer l.session.mutex.Unlock()
	if l.revocation == nil {
		return Revocation{}, false
	}
	return *l.revocation, true
}

// Unlock releases the lock. Call it on a lost lock too, once the work has stopped: it returns ErrLost, and the next holder waits less. If
// no node responds, it returns ErrUnavailable, and the client keeps retrying. Unlock is idempotent.
func (l *Lock) Unlock() error { return l.UnlockContext(context.Background()) }

// UnlockContext is like Unlock, but also stops waiting for the cluster when ctx ends. The release then continues in the background.
func (l *Lock) UnlockContext(ctx context.Context) error {
	l.unlock.Do(l.startUnlock)
	timer := time.NewTimer(l.session.client.nodes.timeout)
	defer timer.Stop()
	var err error
	select {
	case <-l.unlocked:
		err = l.result
	case <-timer.C:
		if err = context.Cause(l.ctx); !errors.Is(err, ErrLost) {
			err = fmt.Errorf("%w: %s is not unlocked yet", ErrUnavailable, l.name)
		}
	case <-ctx.Done():
		if err = context.Cause(l.ctx); !errors.Is(err, ErrLost) {
			err = fmt.Errorf("%s is not unlocked yet: %w", l.name, contextError(ctx))
		}
	}
	l.reportEnd(err)
	return err
}

func (l *Lock) startUnlock() {
	s := l.session
	s.client.drain.add(1)
	_ = l.Err()
	l.end(fmt.Errorf("%s was unlocked", l.name))
	s.forget(l)
	if cause := context.Cause(l.ctx); errors.Is(cause, ErrLost) {
		l.result = cause
	}
	finish := func(err error) {
		if l.result == nil {
			l.result = err
		}
		close(l.unlocked)
		s.client.drain.add(-1)
	}
	if s.client.isNamed() {
		s.mutex.Lock()
		if l.result != nil {
			s.reported[l.claim] = l.result
		}
		s.mutex.Unlock()
		finish(nil)
	} else if !s.client.run(func() { l.release(finish) }) {
		// Other locks may keep Close from ending the session, which would also drop the outcome.
		_, _ = s.request(context.Background(), l.releaseRequest(closeTimeout))
		s.client.nodes.pool.CloseIdleConnections()
		finish(nil)
	}
}

// release ends the claim in the cluster, whether it is held, waiting or still in flight. It calls report exactly once: when a node has
// confirmed the end, or when the session has ended.
func (l *Lock) release(report func(error)) {
	s := l.session
	r := l.releaseRequest(outageTimeout)
	for s.ctx.Err() == nil {
		released, err := s.request(s.ctx, r)
		if released.Code == "claim-conflict" && released.Forgotten {
			err = nil // An earlier attempt has released the claim, and the cluster has forgotten it since.
		}
		if err == nil || slices.Contains([]int{404, 409, 410}, released.status) && released.Code != "" {
			if err != nil || errors.Is(context.Cause(l.ctx), ErrLost) {
				s.renewSoon()
			}
			if err != nil {
				err = lostError(l.name, err)
			}
			s.disown(l)
			s.recordFinal(released.claimView)
			report(err)
			return
		}
		sleep(s.ctx, retryPause) // Giving up would leave the lock held for as long as the session is renewed.
	}
	cause := context.Cause(s.ctx)
	if isSessionOver(cause) {
		report(lostError(l.name, cause))
		return
	}
	if errors.Is(cause, ErrClosed) {
		s.mutex.Lock()
		s.abandoned = append(s.abandoned, l)
		s.mutex.Unlock()
	}
	report(fmt.Errorf("%w: %w", ErrUnavailable, cause))
	// Cluster time stops during an outage, so the session may outlive its lease.
	if hook := l.beforeLateRelease.Load(); hook != nil {
		(*hook)()
	}
	_, _ = s.request(s.client.ctx, l.releaseRequest(outageTimeout))
}

// limit sets the hold's deadline, unless it has an earlier one. The caller holds the session's mutex.
func (l *Lock) limit(until time.Duration, cause error) {
	if until < l.until {
		l.until, l.untilCause = until, cause
		signal(l.session.wake)
	}
}

func (l *Lock) lose(why error) {
	if l.ctx.Err() == nil {
		l.end(lostError(l.name, why))
	}
}

// end cancels the lock's contexts synchronously, so that they have ended before any release is sent.
func (l *Lock) end(cause error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.cancel(cause)
	for _, cancel := range l.contexts {
		cancel(context.Cause(l.ctx))
	}
	if l.contexts = nil; l.isCounted {
		l.isCounted = false
		l.session.client.drain.add(-1)
	}
}
