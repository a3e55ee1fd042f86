package holdfast

// What is reported about a job, and with which timeout. The cases are in test/conformance/rules/reports.json.

import "time"

// reportTimeout is short, because the caller waits for the report after its work has ended.
const reportTimeout = 2 * time.Second

// startJobTimeout limits how long monitoring can delay a job.
func startJobTimeout(clientTimeout time.Duration) time.Duration {
	return max(clientTimeout, 3*time.Second)
}

// delivery is how an outcome reaches the cluster.
type delivery int

const (
	unreported delivery = iota
	withRelease
	byRequest
)

// deliveryOf uses the release if there is one. A named holder's hold continues. Its plain success is not worth a request, and a job with
// a key has already reported its success.
func deliveryOf(outcome, key string, isNamed, isMonitored bool) delivery {
	switch {
	case !isNamed:
		return withRelease
	case outcome == "succeeded" && (key != "" || !isMonitored):
		return unreported
	}
	return byRequest
}
