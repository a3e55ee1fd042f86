package holdfast

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"
)

// errorBytesMax is how much of an error's message the cluster stores.
const errorBytesMax = 2048

// stepRenewal is how often a monitored step renews its lease. The cluster tells a parallel step from a retry by this sign of life.
const stepRenewal = time.Second

// versionRetry is how long a run-once job's start is retried while the cluster's version is too low. A new cluster raises it only once its
// leader has connected to every member.
const versionRetry = 5 * time.Second

// attempt ties the report on some work to its start.
type attempt struct {
	id          string // Empty if nothing was announced.
	isConfirmed bool
	isMonitored bool
	isUnstarted bool     // The cluster has not said whether the job is due, so no work has run.
	lease       *session // Only for a monitored step, which is lost if this session ends.
}

// start announces the work. For a run-once job, once has the field that identifies it, and the response says whether it is due.
func (a *attempt) start(ctx context.Context, l *Lock, once map[string]any) (started response, err error) {
	c := l.session.client
	a.isMonitored = l.spec.overdueAfter != nil || once["schedule"] != nil
	timeout := startJobTimeout(c.nodes.timeout)
	a.id = newID()
	body := map[string]any{"attemptId": a.id, "step": c.isNamed(), "lock": l.firstLock()}
	if l.spec.overdueAfter != nil {
		body["overdueAfterMs"] = l.spec.overdueAfter.Milliseconds()
	}
	if a.isMonitored && c.isNamed() {
		// Without a lease, a killed step is noticed only when the hold ends.
		if a.lease = openStepLease(ctx, l.session, timeout); a.lease != nil {
			body["leaseRef"] = a.lease.ref
		}
	}
	if once == nil {
		started, err = startMonitored(ctx, l, timeout, body)
	} else {
		maps.Copy(body, once)
		started, err = startOnce(ctx, l, timeout, body)
	}
	a.isConfirmed, a.isUnstarted = err == nil, err != nil && once != nil
	if err := l.Err(); err != nil {
		return started, err
	}
	for _, warning := range started.Warnings {
		c.warnVisibly(ctx, "holdfast: "+warning.Message, errors.New(warning.Code))
	}
	return started, err
}

func startOnce(ctx context.Context, l *Lock, timeout time.Duration, body map[string]any) (response, error) {
	body["once"] = true
	for begun := time.Now(); ; {
		started, err := l.postWithin(ctx, timeout, ":start-attempt", body)
		if err != nil && ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
			return started, fmt.Errorf("%w (%w)", err, ctx.Err())
		} else if started.Reason != "version" || time.Since(begun) >= versionRetry {
			return started, err
		} else if !sleep(ctx, retryPause) {
			return started, contextError(ctx)
		}
	}
}

func startMonitored(ctx context.Context, l *Lock, timeout time.Duration, body map[string]any) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout) // Also counts the time behind other requests.
	defer cancel()
	return l.postWithin(ctx, timeout, ":start-attempt", body)
}

// openStepLease returns nil if it fails. It has its own deadline, so that the attempt can still start without a lease.
func openStepLease(ctx context.Context, holder *session, timeout time.Duration) *session {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := holder.client.unnamed.open(ctx, holder.ttl, defaultLabel())
	if err != nil {
		return nil
	}
	s.client.run(func() {
		for sleep(s.ctx, stepRenewal) {
			s.renewSoon()
		}
	})
	return s
}

// end leaves the outcome for the release. A named holder's hold continues, so its outcome needs a request.
func (a *attempt) end(l *Lock, outcome, cause, key string, err error) {
	defer a.closeLease()
	if outcome == "" {
		return
	}
	fields := map[string]any{"outcome": outcome}
	if cause != "" {
		fields["cause"] = cause
	}
	if key != "" {
		fields["jobKey"] = key
	}
	if err != nil && l.spec.keepsError && a.isConfirmed {
		message := fmt.Sprint(err) // Unlike err.Error, this survives a nil pointer.
		fields["error"] = message[max(0, len(message)-errorBytesMax):]
	}
	c := l.session.client
	if via := deliveryOf(outcome, key, c.isNamed(), a.isMonitored); via == withRelease {
		l.outcome.Store(&fields)
		// If the work has unlocked early, a second release carries the outcome.
		if ended := l.Err(); a.id != "" && ended != nil && !errors.Is(ended, ErrLost) {
			_, _ = l.session.request(context.Background(), l.releaseRequest(c.nodes.timeout))
		}
	} else if via == byRequest {
		a.report(l, fields)
	}
}

// report retries for a monitored step while the hold is valid, because the step would otherwise be lost.
func (a *attempt) report(l *Lock, fields map[string]any) {
	if a.id != "" {
		fields["attemptId"] = a.id
	}
	r := request{method: "POST", path: "/v1/claims/" + l.claim + ":report", session: l.session.id, body: fields, timeout: reportTimeout}
	for {
		_, err := l.session.request(context.Background(), r)
		if !a.isMonitored || !errors.Is(err, ErrUnavailable) || !sleep(l.ctx, retryPause) {
			return
		}
	}
}

func (a *attempt) closeLease() {
	if a.lease != nil {
		a.lease.end(errReleasedAll)
		_, _ = a.lease.request(context.Background(), request{method: "DELETE", path: "/v1/sessions/" + a.lease.id, timeout: closeTimeout})
		a.lease = nil
	}
}
