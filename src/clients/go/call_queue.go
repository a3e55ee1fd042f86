package holdfast

// The call queue decides which acquires are in flight. It has no clock and does no I/O. docs/internals/overload.md describes it, and its cases
// are in test/conformance/rules/call-queue.json.

import (
	"container/list"
	"time"
)

const (
	placesMin, placesInitial, placesMax = 16, 128, 512
	// responsesPerPlace is the number of responses that add a place, whereas one sign of overload removes one.
	responsesPerPlace = 8
	// giveUpValidity is how long a caller that gave up suggests that others will too.
	giveUpValidity = time.Second
	// oldestEvery gives one in this many places to the oldest call while the newest go first, so that it cannot starve.
	oldestEvery = 8
	// flightPerWaitMin is how many times its wait for a place a call must have been in flight for its giving up to be a sign of overload.
	flightPerWaitMin = 4
	// responsesAveraged is the inverse of one response time's weight in the moving average.
	responsesAveraged = 8
)

// queuedCall is an acquire that waits for a place, or has one.
type queuedCall struct {
	deadline time.Time     // Zero if it is unknown, and for a try-lock.
	isLate   bool          // Set with its place if it would miss its deadline. It must then free the place, and fail unsent.
	element  *list.Element // Nil unless it waits.
	placed   chan struct{} // Closed once it has a place.

	queuedAt, placedAt time.Time
	responsesBefore    int // The queue's count when it got its place.
}

type callQueue struct {
	waiting  list.List
	taken    int
	turns    int
	gaveUpAt time.Time
	response time.Duration

	added     float64 // The number of places above placesInitial, or below if it is negative.
	responses int
}

func (q *callQueue) add(c *queuedCall, now time.Time) {
	c.element, c.queuedAt = q.waiting.PushBack(c), now
}

// next gives a free place to the oldest call or, while callers give up, to the newest. It returns nil if there is no place or no call.
func (q *callQueue) next(now time.Time) *queuedCall {
	if float64(q.taken+1) > placesInitial+q.added || q.waiting.Len() == 0 {
		return nil
	}
	chosen := q.waiting.Front()
	if now.Sub(q.gaveUpAt) < giveUpValidity {
		if q.turns++; q.turns%oldestEvery != 0 {
			chosen = q.waiting.Back()
		}
	}
	c := q.waiting.Remove(chosen).(*queuedCall)
	c.element, c.placedAt, c.responsesBefore = nil, now, q.responses
	q.taken++
	if c.isLate = q.waiting.Len() > 0 && !c.deadline.IsZero() && c.deadline.Sub(now) < q.response; c.isLate {
		q.gaveUpAt = now
	}
	return c
}

// recordGiveUp removes a call that is waiting. One that is in flight keeps its place until free.
func (q *callQueue) recordGiveUp(c *queuedCall, now time.Time) {
	if q.gaveUpAt = now; c.element != nil {
		q.waiting.Remove(c.element)
		c.element = nil
		return
	}
	hasWaited := c.placedAt.Sub(c.queuedAt)*flightPerWaitMin > now.Sub(c.placedAt) // Fewer places would only lengthen the waits.
	// Without a response since it was sent, the cluster is silent, not slow.
	if !hasWaited && q.responses > c.responsesBefore {
		q.recordOverload()
	}
}

func (q *callQueue) recordOverload() { q.added = max(q.added-1, placesMin-placesInitial) }

// recordResponse takes how long an acquire had its place before a node decided or queued it.
func (q *callQueue) recordResponse(took time.Duration) {
	q.response += (took - q.response) / responsesAveraged
	if q.responses++; q.added < 0 || q.waiting.Len() > 0 { // Unused places would let a later burst flood the leader.
		q.added = min(q.added+1.0/responsesPerPlace, placesMax-placesInitial)
	}
}

func (q *callQueue) free() { q.taken-- }
