package holdfast

// Slots limit the short tries in flight, and so the client's connections.

import (
	"context"
	"time"
)

// callsMax limits the tries of one lane that are sent alone.
const callsMax = 16

// lane separates the requests that must not wait for each other.
type lane struct {
	priority    priority
	isBatchable bool
}

type priority int

const (
	ordinary priority = iota
	nested            // An acquire that is nested in a hold.
	reserved          // A release, a record or another request of a hold.
)

// newSlots returns a channel for each lane, with one element per try in flight.
func newSlots() map[lane]chan struct{} {
	slots := map[lane]chan struct{}{}
	for each := ordinary; each <= reserved; each++ {
		slots[lane{each, false}] = make(chan struct{}, callsMax)
		slots[lane{each, true}] = make(chan struct{}, placesMax)
	}
	return slots
}

func (r request) lane() lane {
	l := lane{isBatchable: r.operation != ""}
	switch {
	case r.place != nil:
	case r.path == "/v1/claims":
		l.priority = nested
	case r.cluster != nil || r.method == "DELETE":
		l.priority = reserved
	}
	return l
}

// takeSlot waits until a try may be sent, and returns the function that frees its slot, or nil. The wait counts toward the timeout only
// while no request completes.
func (n *nodes) takeSlot(ctx context.Context, state *retries) (free func(verdict)) {
	if ctx.Err() != nil {
		return nil
	} else if !state.isCall() {
		return func(verdict) {}
	}
	slots := n.slots[state.lane()]
	free = func(result verdict) {
		if result == final {
			n.mutex.Lock()
			n.servedAt = time.Now()
			n.mutex.Unlock()
		}
		<-slots
	}
	if offer(slots, struct{}{}) {
		return free
	}
	for queuedAt := time.Now(); ; {
		hasSlot := false
		timer := time.NewTimer(max(time.Until(state.end), 100*time.Millisecond))
		select {
		case slots <- struct{}{}:
			hasSlot = true
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		n.mutex.Lock()
		progress := n.servedAt.Sub(queuedAt)
		n.mutex.Unlock()
		if progress > 0 {
			state.end, queuedAt = state.end.Add(progress), queuedAt.Add(progress)
		}
		if hasSlot {
			return free
		} else if progress <= 0 || ctx.Err() != nil {
			return nil
		}
	}
}
