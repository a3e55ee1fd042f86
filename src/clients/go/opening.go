package holdfast

import "time"

// openingStep is what follows the result of a request that opens a session. The cases are in test/conformance/rules/sessions.json.
type openingStep int

const (
	openingFail openingStep = iota
	openingUse
	openingResend  // Little of the lease is left, and the same request renews it.
	openingRestart // The response may be from the old cluster, so the session must be opened in the new one.
	openingNewID   // A try whose response was lost opened the session, and it has ended since.
)

type openingFacts struct {
	elapsed                       time.Duration // Since the request's first try.
	isResent, isReplaced, isNamed bool
}

func nextOpeningStep(opened response, err error, facts openingFacts) openingStep {
	switch {
	case facts.isReplaced:
		return openingRestart
	case opened.Code == "session-expired" && !facts.isNamed:
		return openingNewID
	case err != nil:
		return openingFail
	case facts.isResent || 2*facts.elapsed < milliseconds(opened.LeaseMs):
		return openingUse
	}
	return openingResend
}
