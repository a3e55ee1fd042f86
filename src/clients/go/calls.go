package holdfast

import (
	"context"
	"errors"
	"time"
)

// CallEvent describes a finished call. See Options.OnCall.
type CallEvent struct {
	Name string
	// Outcome is "acquired" for a call that returns a lock, and "succeeded", "skipped", "failed" or "lost" for one that runs a function.
	// Without a grant or a job's start, it is "not-acquired", "unavailable", "cancelled", "closed", "lost" or "rejected".
	Outcome  string
	Duration time.Duration // Includes the wait, and a function's work and release.
}

func (c *Client) reportCall(ctx context.Context, spec *claimSpec, outcome string) {
	if c.options.OnCall != nil && !spec.isCampaign {
		ctx = context.WithoutCancel(ctx)
		defer c.recoverFromHook(ctx, "OnCall")
		c.options.OnCall(ctx, CallEvent{Name: spec.name, Outcome: outcome, Duration: time.Since(spec.begun)})
	}
}

func outcomeWithoutGrant(err error) string {
	switch {
	case errors.Is(err, ErrClosed):
		return "closed"
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.Is(err, ErrLocked):
		return "not-acquired"
	case errors.Is(err, ErrLost):
		return "lost"
	case errors.Is(err, ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return "unavailable"
	}
	return "rejected"
}

func outcomeAfterWork(l *Lock, run *workRun, err error) string {
	switch {
	case l.wasLost():
		return "lost"
	case run.attempt.isUnstarted:
		return outcomeWithoutGrant(err)
	case err != nil:
		return "failed"
	case run.isSkipped:
		return "skipped"
	}
	return "succeeded"
}
