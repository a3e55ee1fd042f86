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
// function passed to Once, OnceNewer or Elect is running. Close waits up to five seconds for that, but not for a function that calls it. If
// a function never returns, or no node responds within two seconds, the locks become available when the session expires.
func (c *Client) Close() error {
	c.stop()
	if c.unnamed != nil {
		c.unnamed.stop()
	}
	if !c.awaitWork(workOnStack()) {
		c.nodes.disconnect()
		return nil // The last function to return finishes closing.
	}
	return c.finishClosing()
}

// stop ends the session in this process. The cluster keeps its locks.
func (c *Client) stop() {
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
	if c.session = nil; s == nil || c.isNamed() {
		return err
	}
	r := request{method: "DELETE", path: "/v1/sessions/" + s.id, timeout: closeTimeout}
	if _, failure := s.request(context.Background(), r); !isSessionOver(failure) {
		err = errors.Join(err, failure)
	}
	return err
}

// runWork calls work, which Close then waits for. After Close it does not call it.
//
//go:noinline
func (c *Client) runWork(ctx context.Context, l *Lock, work Work) error {
	c.mutex.Lock()
	if c.ctx.Err() != nil {
		c.mutex.Unlock()
		return ErrClosed
	}
	c.running++
	c.mutex.Unlock()
	defer c.endWork()
	return work(ctx, l)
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
