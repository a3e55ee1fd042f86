package holdfast

// When a keepalive is duplicated, replaced or retried. The cases are in test/conformance/rules/keepalives.json.

import (
	"slices"
	"time"
)

const (
	copiesMax = 3
	// copyStalledAfter is longer than a node holds a keepalive during an election.
	copyStalledAfter = 2 * time.Second
	// hedgePauseMax applies to a long lease, because a caller may be waiting for the response.
	hedgePauseMax = 4 * time.Second
)

// hedgePause returns the time until nextCopy applies.
func hedgePause(left time.Duration) time.Duration {
	return min(max(left/3, 250*time.Millisecond), hedgePauseMax)
}

// nextCopy returns the index for a new copy, which replaces the one that is there, or false to wait. ages has the age of each copy's try,
// or 0 between tries. silence is the time since any of them got a response.
func nextCopy(ages []time.Duration, silence time.Duration) (index int, ok bool) {
	if len(ages) < copiesMax {
		return len(ages), true
	}
	others := slices.Clone(ages)
	others[slices.Index(ages, slices.Max(ages))] = 0 // The oldest try is never replaced, because a slow response is not a lost one.
	age := slices.Max(others)
	if age == 0 || silence < copyStalledAfter {
		return slices.Index(others, age), age >= copyStalledAfter
	}
	// If all nodes are silent, they may only be stalled, and then need the open connections of the older tries.
	age = slices.Min(filter(others, func(each time.Duration) bool { return each > 0 }))
	return slices.Index(others, age), age >= slices.Max(ages)/6
}

// copyPause returns the pause before a copy's next try. pauses is the number of its earlier ones.
func copyPause(pauses int, hasUntried bool, retryAfter time.Duration) time.Duration {
	if hasUntried && retryAfter == 0 {
		return 0
	}
	return backoffPause(pauses, retryPause, retryAfter)
}
