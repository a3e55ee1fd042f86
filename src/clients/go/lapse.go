package holdfast

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// stallMin is the shortest stall to report. Shorter delays are normal on a busy host.
const stallMin = 500 * time.Millisecond

// renewalHistory is what has happened since the last successful renewal was sent. Its times are on the client's clock.
type renewalHistory struct {
	renewedAt time.Duration
	tries     map[string]string // The latest failure, by address.
	failure   error             // The latest of all.
	stall     time.Duration     // The longest time for which the client could not run,
	stallEnd  time.Duration     // and when it ended.
}

func (h *renewalHistory) recordRenewal(sent time.Duration) {
	h.renewedAt, h.failure = max(h.renewedAt, sent), nil
	if clear(h.tries); h.stallEnd <= sent {
		h.stall = 0
	}
}

// recordTimer measures a stall by how late a timer is. That includes a jump of the clock.
func (h *renewalHistory) recordTimer(due, now time.Duration) {
	if now-due > h.stall {
		h.stall, h.stallEnd = now-due, now
	}
}

// explain says why the lease has lapsed. The cases are in test/conformance/rules/keepalives.json.
func (h *renewalHistory) explain(now time.Duration) string {
	var results []string
	for address, result := range h.tries {
		results = append(results, address+" ("+strings.TrimSuffix(result, ".")+")")
	}
	slices.Sort(results)
	tried, stalled := "no keepalive failed", "not stalled"
	if len(results) > 0 {
		tried = "tried " + strings.Join(results, ", ")
	}
	if h.stall >= stallMin {
		stalled = fmt.Sprintf("stalled for %.1f s", h.stall.Seconds())
	}
	return fmt.Sprintf("last renewed %.1f s ago; %s; the client was %s", (now - h.renewedAt).Seconds(), tried, stalled)
}

type lapseError struct {
	explanation string
	cause       error
}

func (e *lapseError) Error() string { return "the session was not renewed in time: " + e.explanation }
func (e *lapseError) Unwrap() error { return e.cause }
