package holdfast

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"slices"
	"time"
)

const (
	// workTimeout is how long Close waits for running Work functions.
	workTimeout  = 5 * time.Second
	closeTimeout = 2 * time.Second
)

// Close ends all calls, and notifies all holders: each lock's Err then matches both ErrLost and ErrClosed. A lock passes on only when it is
// unlocked, which works after Close too, or when the function passed to WithLock, Once, OnceNewer or Elect has returned. Close waits up to
// five seconds for those functions, but not for one that calls it. Any other lock becomes available when the session has expired and the
// lock-delay has passed. In a signal handler, use Shutdown.
func (c *Client) Close() error {
	c.drain.settle(ErrClosed)
	c.stop()
	if !c.awaitWork(workOnStack()) {
		c.nodes.disconnect()
		return nil // The last function to return finishes closing.
	}
	return c.finishClosing()
}

// stop ends the session in this process. The cluster keeps its locks.
func (c *Client) stop() {
	if c.unnamed != nil {
		defer c.unnamed.stop()
	}
	c.mutex.Lock()
	c.cancel(ErrClosed)
	c.mutex.Unlock()
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if s := c.session; s != nil {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		for _, l := range s.pending {
			s.abandoned = append(s.abandoned, l)
		}
		s.endLocked(ErrClosed)
	}
}

// unreleased returns the locks under which the application may still work, even if they are lost.
func (s *session) unreleased() (locks []*Lock) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for l := range s.locks {
		if s.pending[l.claim] == nil {
			locks = append(locks, l)
		}
	}
	return locks
}

// withdrawAbandoned is for a session that is left to expire, where those claims could still be granted or held.
func (s *session) withdrawAbandoned() {
	s.mutex.Lock()
	abandoned := s.abandoned
	s.mutex.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, l := range abandoned {
		_, _ = s.request(ctx, l.releaseRequest(closeTimeout))
	}
}

// awaitWork waits until at most own functions are running. It returns true if none is.
func (c *Client) awaitWork(own int) bool {
	timer := time.NewTimer(workTimeout)
	defer timer.Stop()
	for {
		c.mutex.Lock()
		running, changed := c.running, c.changed
		c.mutex.Unlock()
		if running <= own {
			return running == 0
		}
		select {
		case <-changed:
		case <-timer.C:
			return false
		}
	}
}

func (c *Client) finishClosing() error {
	var err error
	if c.unnamed != nil {
		c.unnamed.stop()
		err = c.unnamed.finishClosing()
	}
	var kept []*Lock
	defer func() { // The log handler may call the client.
		if i := slices.IndexFunc(kept, func(l *Lock) bool { return errors.Is(context.Cause(l.ctx), ErrClosed) }); i >= 0 {
			advice := errors.New("unlock " + kept[i].name + " before you close the client")
			c.warnVisibly(context.Background(), "holdfast: a lock stays held until it is unlocked or the session expires", advice)
		}
	}()
	c.work.Wait()
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	defer c.nodes.disconnect()
	s := c.session
	if c.session = nil; s == nil || c.isNamed() || c.drain.hasTimedOut() {
		return err
	}
	if kept = s.unreleased(); kept != nil {
		s.withdrawAbandoned()
		return err
	}
	r := request{method: "DELETE", path: "/v1/sessions/" + s.id, timeout: closeTimeout}
	if _, failure := s.request(context.Background(), r); !isSessionOver(failure) {
		err = errors.Join(err, failure)
	}
	return err
}

// runWork calls work and then unlocks, which Close and Shutdown wait for. After Close it only unlocks.
//
//go:noinline
func (c *Client) runWork(ctx context.Context, l *Lock, run *workRun, work Work) (err error) {
	c.drain.add(1)
	defer c.drain.add(-1)
	c.mutex.Lock()
	isClosed := c.ctx.Err() != nil
	if !isClosed {
		c.running++
		defer c.endWork()
	}
	c.mutex.Unlock()
	if isClosed {
		work = func(context.Context, *Lock) error { return ErrClosed }
	}
	err = errPanicked
	defer func() { c.reportCall(ctx, l.spec, outcomeAfterWork(l, run, err)) }()
	return l.runAndUnlock(ctx, run.reporting(work))
}

func (c *Client) endWork() {
	c.mutex.Lock()
	c.running--
	isClosed, isLast := c.ctx.Err() != nil, c.running == 0
	if isClosed {
		close(c.changed)
		c.changed = make(chan struct{})
	}
	c.mutex.Unlock()
	if isClosed && isLast {
		c.stop() // Close may not have notified all holders yet.
		_ = c.finishClosing()
	}
}

// workOnStack counts the calls of runWork on this goroutine, which has no other identity. Counting another client's call only shortens the
// wait in Close; it never releases a lock early.
func workOnStack() int {
	callers := make([]uintptr, 1024)
	entry, count := reflect.ValueOf((*Client).runWork).Pointer(), 0
	for _, pc := range callers[:runtime.Callers(0, callers)] {
		if f := runtime.FuncForPC(pc - 1); f != nil && f.Entry() == entry {
			count++
		}
	}
	return count
}
