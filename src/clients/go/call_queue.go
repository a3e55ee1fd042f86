package holdfast

// The call queue decides which acquires are in flight. It has no clock and does no I/O. docs/internals/overload.md describes it, and its cases
// are in test/conformance/rules/call-queue.json.

import (
	"container/list"
	"math"
	"time"
)

const (
	placesMin, placesInitial, placesMax = 16, 128, 512
	// responsesPerPlace is the number of responses that add a place, whereas one sign of overload removes one.
	responsesPerPlace = 8
	// giveUpValidity is how long a caller that gave up suggests that others will too.
	giveUpValidity = time.Second
)

// queuedCall is an acquire that waits for a place, or has one.
type queuedCall struct {
	since    time.Time
	deadline time.Time // Zero if it is unknown.
	in       *list.List
	element  *list.Element
	placed   chan struct{} // Closed once it has a place.
}

type callQueue struct {
	retries list.List // Calls that have had a place before.
	waiting list.List
	late    list.List // Passed over, because they would probably miss their deadlines.
	taken   int
	added   float64 // The number of places above placesInitial, or below if it is negative.

	gaveUpAt    time.Time
	canceledAge time.Duration // Of the last call that was canceled before its deadline, at canceledAt.
	canceledAt  time.Time
}

func (q *callQueue) places() int { return placesInitial + int(math.Floor(q.added)) }

// add puts a call that has had a place before ahead of those that have not.
func (q *callQueue) add(c *queuedCall, isRetry bool) {
	if isRetry {
		c.enlist(&q.retries)
	} else {
		c.enlist(&q.waiting)
	}
}

// next gives a free place to the oldest call that is not late, or else to the oldest. It returns nil if there is no place or no call.
func (q *callQueue) next(now time.Time) *queuedCall {
	if q.taken >= q.places() {
		return nil
	}
	c := q.choose(now)
	if c != nil {
		c.unlist()
		q.taken++
	}
	return c
}

func (q *callQueue) choose(now time.Time) *queuedCall {
	if passedOver := oldest(&q.late); passedOver != nil && !q.isLate(passedOver, now) {
		return passedOver
	}
	for _, calls := range []*list.List{&q.retries, &q.waiting} {
		for c := oldest(calls); c != nil; c = oldest(calls) {
			if !q.isLate(c, now) {
				return c
			}
			c.unlist()
			c.enlist(&q.late)
		}
	}
	return oldest(&q.late)
}

func oldest(calls *list.List) *queuedCall {
	if calls.Len() == 0 {
		return nil
	}
	return calls.Front().Value.(*queuedCall)
}

func (c *queuedCall) enlist(calls *list.List) { c.in, c.element = calls, calls.PushBack(c) }

func (c *queuedCall) unlist() {
	c.in.Remove(c.element)
	c.in = nil
}

// isLate reports whether callers are giving up, and the call has used half of the time to its deadline, or to the age at which they cancel.
// A call that has clearly outlasted that age is no longer late.
func (q *callQueue) isLate(c *queuedCall, now time.Time) bool {
	isNear := func(age time.Duration) bool { return c.since.Add(age).Sub(now).Abs() < age/2 }
	return now.Sub(q.gaveUpAt) < giveUpValidity && !c.deadline.IsZero() && isNear(c.deadline.Sub(c.since)) ||
		now.Sub(q.canceledAt) < giveUpValidity && isNear(q.canceledAge)
}

// recordGiveUp removes a call that is waiting. One that is in flight keeps its place until free.
func (q *callQueue) recordGiveUp(c *queuedCall, now time.Time) {
	if q.gaveUpAt = now; c.deadline.IsZero() || now.Before(c.deadline) {
		q.canceledAge, q.canceledAt = now.Sub(c.since), now
	}
	if c.in != nil {
		c.unlist()
	} else {
		q.recordOverload()
	}
}

func (q *callQueue) recordOverload() { q.added = max(q.added-1, placesMin-placesInitial) }

// recordResponse follows an acquire's final response. Beyond the initial places, it counts only if a call waits: unused places would let a
// later burst flood the leader.
func (q *callQueue) recordResponse() {
	if q.added < 0 || q.retries.Len()+q.waiting.Len()+q.late.Len() > 0 {
		q.added = min(q.added+1.0/responsesPerPlace, placesMax-placesInitial)
	}
}

func (q *callQueue) free() { q.taken-- }
