package holdfast

// How long a request pauses before a retry or a duplicate. The cases are in test/conformance/rules/retries.json.

import "time"

const (
	defaultTimeout = 10 * time.Second
	redirectsMax   = 5
)

// backoffPause returns the pause after a failure. pauses is the number of the request's earlier ones.
func backoffPause(pauses int, ceiling time.Duration, failure response) time.Duration {
	pause := min((25*time.Millisecond)<<min(pauses, 16), ceiling)
	if failure.Code == "overloaded" {
		return max(pause, min(2*time.Second, milliseconds(failure.RetryAfterMs)))
	}
	return pause
}

// mayFailFast reports whether refused connections may end a request before its timeout. See outages.json.
func mayFailFast(hasResponded, hasTimeout, hasListener bool) bool {
	return !hasResponded && !hasTimeout && !hasListener
}

func backoffCeiling(elapsed time.Duration) time.Duration {
	if elapsed < 5*time.Second { // An election is usually over by then.
		return retryPause
	}
	return time.Second
}

// hedgePause returns the time until the next duplicate of a keepalive.
func hedgePause(left time.Duration) time.Duration { return max(left/3, 500*time.Millisecond) }
