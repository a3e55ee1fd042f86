package holdfast

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

var errHandshakeStalled = fmt.Errorf("the TLS handshake stalled: %w", context.DeadlineExceeded)

// priority orders the requests that wait for a handshake, most urgent first.
type priority int

const (
	forKeepAlive priority = iota
	forCall
	forPoll
)

// handshakes allows one TLS handshake at a time with a node, because a slow node only gets slower from more of them. A waiting request
// replaces a stalled one. Keepalives bypass the limit: one address can be a load balancer with a dead backend.
type handshakes struct {
	mutex        sync.Mutex
	waiting      []*handshake
	current      *handshake
	since        time.Time
	replacements int // In a row.
	timer        *time.Timer
}

type handshake struct {
	*demand
	start chan struct{} // Closed when its turn has come.
	abort context.CancelCauseFunc
}

// handshakeStalledAfter returns the age at which a waiting request replaces a handshake. See test/conformance/rules/keepalives.json.
func handshakeStalledAfter(replacements int) time.Duration {
	return 3 * time.Second << min(replacements, 4)
}

// run calls connect in its turn, unless the request no longer needs a connection by then.
func (q *handshakes) run(ctx context.Context, d *demand, connect func(context.Context) error) (err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	defer context.AfterFunc(d.wanted, func() { abort(nil) })()
	if d.priority == forKeepAlive {
		return connect(ctx)
	}
	h := &handshake{demand: d, start: make(chan struct{}), abort: abort}
	q.add(h)
	defer func() { q.remove(h, err == nil) }()
	select {
	case <-h.start:
		if err = connect(ctx); err == nil || ctx.Err() == nil {
			return err
		}
	case <-d.nextConnection():
		abort(nil)
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

func (q *handshakes) add(h *handshake) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	i := len(q.waiting)
	for i > 0 && q.waiting[i-1].priority > h.priority {
		i--
	}
	q.waiting = slices.Insert(q.waiting, i, h)
	q.advance()
}

func (q *handshakes) remove(h *handshake, hasSucceeded bool) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if q.current == h {
		q.current = nil
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(each *handshake) bool { return each == h })
	for _, each := range q.waiting {
		if hasSucceeded && each.priority == forPoll { // Each needs its own connection, so a burst takes long even at a healthy node.
			each.restartTimeout()
		}
	}
	q.advance()
}

// advance requires the mutex.
func (q *handshakes) advance() {
	if q.timer != nil {
		q.timer.Stop()
	}
	for len(q.waiting) > 0 {
		next := q.waiting[0]
		if left := handshakeStalledAfter(q.replacements) - time.Since(q.since); q.current != nil && left > 0 {
			q.timer = time.AfterFunc(left, func() {
				q.mutex.Lock()
				defer q.mutex.Unlock()
				q.advance()
			})
			return
		}
		if q.current == nil {
			q.replacements = 0
		} else {
			q.replacements++
			q.current.abort(errHandshakeStalled)
		}
		q.current, q.since, q.waiting = next, time.Now(), q.waiting[1:]
		close(next.start)
	}
}
