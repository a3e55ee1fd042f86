package holdfast

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"time"
)

const (
	// workTimeout is how long Close waits for running Work functions.
	workTimeout  = 5 * time.Second
	closeTimeout = 2 * time.Second
)

// Close ends all calls, and notifies all holders: each lock's Err then matches both ErrLost and ErrClosed. The locks are released once no
// function passed to WithLock, Once, OnceNewer or Elect is running. Close waits up to five seconds for that, but not for a function that
// calls it. If a function never returns, or no node responds within two seconds, the locks become available when the session expires.
//
// Close cannot see work under a lock from Lock, and hands that lock over immediately. In a signal handler, use Shutdown.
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
	if c.session != nil {
		c.session.end(ErrClosed)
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
	c.work.Wait()
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	defer c.nodes.disconnect()
	s := c.session
	if c.session = nil; s == nil || c.isNamed() || c.drain.hasTimedOut() {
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
