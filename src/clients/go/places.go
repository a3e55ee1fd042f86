package holdfast

// An acquire waits here for its place in the call queue, before it creates its claim.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

type places struct {
	mutex sync.Mutex
	queue callQueue
}

// place is one acquire's place. A nested acquire has none, so it is nil.
type place struct {
	all     *places
	call    *queuedCall
	stalled time.Duration // The part of the wait in which no request completed. It counts toward the request's timeout.
}

var errQueued = errors.New("earlier acquires of this client got no response in time")

// takePlace returns an error if ctx ends first or leaves too little time, or if no request has completed for the client's timeout.
func (n *nodes) takePlace(ctx context.Context, isTryLock bool) (*place, error) {
	all, c := &n.places, &queuedCall{placed: make(chan struct{})}
	if !isTryLock {
		c.deadline, _ = ctx.Deadline()
	}
	all.change(func(q *callQueue) { q.add(c, time.Now()) })
	p := &place{all: all, call: c}
	select {
	case <-c.placed:
	case <-ctx.Done():
		all.change(func(q *callQueue) {
			hasPlace := c.element == nil
			if q.recordGiveUp(c, time.Now()); hasPlace {
				q.free()
			}
		})
		if ctx.Err() != context.DeadlineExceeded {
			return nil, context.Cause(ctx)
		}
		return nil, fmt.Errorf("%w: %w (%w)", ErrUnavailable, errQueued, context.Cause(ctx))
	}
	n.mutex.Lock()
	p.stalled = min(time.Since(c.queuedAt), time.Since(n.servedAt))
	n.mutex.Unlock()
	if p.stalled < n.timeout && !c.isLate {
		return p, nil
	}
	p.free(false)
	if failure := n.lastFailure.Load(); failure != nil {
		return nil, fmt.Errorf("%w: %w: %w", ErrUnavailable, errQueued, *failure)
	}
	return nil, fmt.Errorf("%w: %w", ErrUnavailable, errQueued)
}

// change hands out the free places afterwards.
func (all *places) change(apply func(*callQueue)) {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	apply(&all.queue)
	now := time.Now()
	for c := all.queue.next(now); c != nil; c = all.queue.next(now) {
		close(c.placed)
	}
}

func (p *place) recordOverload() {
	if p != nil {
		p.all.change((*callQueue).recordOverload)
	}
}

// end follows the acquire's request. If the caller has given up, the place stays taken while its try is in flight.
func (p *place) end(ctx context.Context, last response) {
	if p == nil {
		return
	}
	if ctx.Err() != nil && last.verdict != final {
		p.all.change(func(q *callQueue) { q.recordGiveUp(p.call, time.Now()) })
	}
	if last.pending == nil {
		p.free(last.verdict == final)
	} else {
		go func() { p.free(<-last.pending == final) }()
	}
}

func (p *place) free(isServed bool) {
	p.all.change(func(q *callQueue) {
		if q.free(); isServed {
			q.recordResponse(time.Since(p.call.placedAt))
		}
	})
}
