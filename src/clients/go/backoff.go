package holdfast

// How long a request pauses before a retry. The cases are in test/conformance/rules/retries.json.

import "time"

const (
	defaultTimeout = 10 * time.Second
	// absentTimeout replaces it at the default endpoints, until something has listened there.
	absentTimeout = 2 * time.Second
	redirectsMax  = 5
)

// backoffPause returns the pause after a failure. pauses is the number of the request's earlier ones.
func backoffPause(pauses int, ceiling, retryAfter time.Duration) time.Duration {
	return max(min((25*time.Millisecond)<<min(pauses, 16), ceiling), min(2*time.Second, retryAfter))
}

// requestedPause returns the retryAfterMs to obey. Most elections take less than a second, and nothing wakes a request when one ends.
func requestedPause(failure response, failingFor time.Duration) time.Duration {
	if failure.Code != "overloaded" && failingFor < time.Second {
		return 0
	}
	return milliseconds(failure.RetryAfterMs)
}

func backoffCeiling(elapsed time.Duration) time.Duration {
	if elapsed < 5*time.Second { // An election is usually over by then.
		return retryPause
	}
	return time.Second
}
