package holdfast

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

var errShutdownPending = errors.New("the shutdown continues after the work that called it has returned")

// Shutdown drains the client and then closes it. Waits and campaigns end, new calls return ErrClosed, and the context of each leader ends.
// All locks stay valid and renewed until they are unlocked, and a call whose context derives from one of them is still served. Shutdown
// returns nil once the last lock is released. Stop your server or queue consumer first.
//
// A run-once job that is running under a leader's context delays the end of that context, for at most half the time until the deadline.
// Without a deadline, the limit is 15 seconds.
//
// If ctx ends first, Shutdown notifies the remaining holders and returns the context's error. Their locks become available when the session
// has expired and the lock-delay has passed, unless they are unlocked first. If Close aborts the shutdown, it returns ErrClosed.
//
// Work cannot wait for itself. Called from a Work function, or with a lock's context, Shutdown returns an error immediately, and continues
// in the background until the deadline of ctx.
func (c *Client) Shutdown(ctx context.Context) error {
	c.drain.begin()
	c.mutex.Lock()
	isInside := c.running > 0 && workOnStack() > 0
	c.mutex.Unlock()
	if !isInside && !c.isNested(ctx) {
		return c.finishShutdown(ctx)
	}
	c.BeginShutdown(ctx)
	return errShutdownPending
}

// BeginShutdown starts a Shutdown without waiting for it. It uses only the deadline of ctx. Call Shutdown before the process exits.
func (c *Client) BeginShutdown(ctx context.Context) {
	c.drain.begin()
	deadline, hasDeadline := ctx.Deadline()
	go func() {
		ctx := context.Background()
		if hasDeadline {
			limited, cancel := context.WithDeadline(ctx, deadline)
			defer cancel()
			ctx = limited
		}
		_ = c.finishShutdown(ctx)
	}()
}

func (c *Client) finishShutdown(ctx context.Context) error {
	grace := c.drain.defaultGrace
	if deadline, ok := ctx.Deadline(); ok {
		grace = time.Until(deadline) / 2
	}
	defer time.AfterFunc(grace, c.drain.passHalfway).Stop()
	select {
	case <-c.drain.settled:
	case <-ctx.Done():
		c.drain.settle(ctx.Err())
	}
	if c.drain.result != nil {
		c.stop()
		c.nodes.disconnect()
	} else if err := c.Close(); err != nil {
		c.warn(ctx, "holdfast: cannot close the session", err)
	}
	return c.drain.result
}

// isNested reports whether ctx derives from a valid lock of this client, even through context.WithoutCancel.
func (c *Client) isNested(ctx context.Context) bool {
	held, _ := ctx.Value(heldKey{}).([]*Lock)
	return slices.ContainsFunc(held, func(l *Lock) bool { return l.session.client.drain == c.drain && l.ctx.Err() == nil })
}

// untilShutdown returns a copy of ctx that ends with ErrClosed when a shutdown begins, unless the call is nested in a lock.
func (c *Client) untilShutdown(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.isNested(ctx) {
		return context.WithCancel(ctx)
	}
	return joined(ctx, c.drain.ctx)
}

func (c *Client) rejects(ctx context.Context) bool {
	return c.ctx.Err() != nil || c.drain.ctx.Err() != nil && !c.isNested(ctx)
}

// drain counts what Shutdown waits for: acquires, valid locks, Work functions and releases. Each is added before the previous one is done,
// so the count is not 0 in between.
type drain struct {
	ctx     context.Context // Ends when a shutdown begins.
	cancel  context.CancelCauseFunc
	settled chan struct{} // Closed once result is final.
	result  error         // Nil if the client has drained, ErrClosed if Close came first, or else the error of Shutdown's context.

	halfway      context.Context // Ends when half of a shutdown's time has passed.
	passHalfway  context.CancelFunc
	defaultGrace time.Duration // The time until halfway if there is no deadline. A job may be waiting for its term to end.

	mutex     sync.Mutex // No other mutex is acquired under it.
	count     int
	isSettled bool
}

func newDrain() *drain {
	d := &drain{settled: make(chan struct{}), defaultGrace: 15 * time.Second}
	d.ctx, d.cancel = context.WithCancelCause(context.Background())
	d.halfway, d.passHalfway = context.WithCancel(context.Background())
	return d
}

func (d *drain) begin() {
	d.cancel(ErrClosed)
	d.add(0)
}

// admit counts a new call, and returns false if it must be rejected. Rejected calls do not count, or their retries could starve a shutdown.
func (d *drain) admit(isNested bool) bool {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if d.ctx.Err() != nil && (d.isSettled || !isNested) {
		return false
	}
	d.count++
	return true
}

func (d *drain) add(delta int) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if d.count += delta; d.count == 0 && d.ctx.Err() != nil {
		d.settleLocked(nil)
	}
}

func (d *drain) settle(result error) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.settleLocked(result)
}

func (d *drain) settleLocked(result error) {
	if d.isSettled {
		return
	}
	if d.isSettled = true; d.count > 0 {
		d.result = result
	}
	close(d.settled)
}

// hasTimedOut reports whether the session must be left to expire, because work that the client cannot see may still be running.
func (d *drain) hasTimedOut() bool {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	return d.result != nil && d.result != ErrClosed
}
