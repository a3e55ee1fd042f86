package holdfast

// When a keepalive is duplicated, replaced or retried. The cases are in test/conformance/rules/keepalives.json.

import (
	"slices"
	"time"
)

const (
	hedgesMax = 3
	// hedgeStalledAfter is longer than a node holds a keepalive during an election.
	hedgeStalledAfter = 2 * time.Second
	// hedgePauseMax applies to a long lease, because a caller may be waiting for the response.
	hedgePauseMax = 4 * time.Second
)

// hedgePause returns the time until nextHedge applies.
func hedgePause(left time.Duration) time.Duration {
	return min(max(left/3, 250*time.Millisecond), hedgePauseMax)
}

// nextHedge returns the index for a new hedge, which replaces the one that is there, or false to wait. ages has the age of each hedge's try,
// or 0 between tries. silence is the time since any of them got a response.
func nextHedge(ages []time.Duration, silence time.Duration) (index int, ok bool) {
	if len(ages) < hedgesMax {
		return len(ages), true
	}
	others := slices.Clone(ages)
	others[slices.Index(ages, slices.Max(ages))] = 0 // The oldest try is never replaced, because a slow response is not a lost one.
	age := slices.Max(others)
	if age == 0 || silence < hedgeStalledAfter {
		return slices.Index(others, age), age >= hedgeStalledAfter
	}
	// If all nodes are silent, they may only be stalled, and then need the open connections of the older tries.
	age = slices.Min(filter(others, func(each time.Duration) bool { return each > 0 }))
	return slices.Index(others, age), age >= slices.Max(ages)/6
}

// hedgeRetryPause returns the pause before a hedge's next try. pauses is the number of its earlier ones.
func hedgeRetryPause(pauses int, hasUntried bool, retryAfter time.Duration) time.Duration {
	if hasUntried && retryAfter == 0 {
		return 0
	}
	return backoffPause(pauses, retryPause, retryAfter)
}
