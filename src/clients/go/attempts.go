package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// errorBytesMax is how much of an error's message the cluster stores.
const errorBytesMax = 2048

// stepRenewal is how often a monitored step renews its lease. The cluster tells a parallel step from a retry by this sign of life.
const stepRenewal = time.Second

// attempt ties the report on some work to its start.
type attempt struct {
	id          string // Empty if nothing was announced, or the cluster is older than 0.6.0.
	isConfirmed bool
	isMonitored bool
	isUnstarted bool     // The cluster has not accepted the schedule, so no work has run.
	lease       *session // Only for a monitored step, which is lost if this session ends.
}

// start announces monitored work, or a named holder's job. It fails only if the lock is lost, or if a schedule gets no response.
func (a *attempt) start(ctx context.Context, l *Lock, j job) (response, error) {
	c := l.session.client
	a.isMonitored = l.spec.overdueAfter != nil || j.schedule != nil
	if !a.isMonitored && (j.note == "" || !c.isNamed()) {
		return response{}, nil
	}
	started, err := a.announce(ctx, l, j)
	if l.Err() != nil {
		return started, l.Err()
	} else if err != nil && j.schedule != nil {
		a.isUnstarted = true
		return started, err
	} else if err != nil && a.isMonitored {
		c.warn(ctx, "holdfast: the job "+l.name+" runs unmonitored", err)
	}
	for _, warning := range started.Warnings {
		c.warnVisibly(ctx, "holdfast: "+warning.Message, errors.New(warning.Code))
	}
	return started, nil
}

func (a *attempt) announce(ctx context.Context, l *Lock, j job) (response, error) {
	c := l.session.client
	if !c.nodes.hasNewNode.Load() && j.schedule == nil {
		return response{}, errors.New("the cluster is older than 0.5.0")
	}
	timeout := startJobTimeout(c.nodes.timeout)
	a.id = newID()
	body := map[string]any{"attemptId": a.id, "step": c.isNamed(), "lock": l.firstLock()}
	if j.schedule != nil {
		body["schedule"] = j.schedule
	} else if j.note != "" {
		body["jobKey"] = j.note
	}
	if l.spec.overdueAfter != nil {
		body["overdueAfterMs"] = l.spec.overdueAfter.Milliseconds()
	}
	if a.isMonitored && c.isNamed() {
		// Without a lease, a killed step is noticed only when the hold ends.
		if a.lease = openStepLease(ctx, l.session, timeout); a.lease != nil {
			body["leaseRef"] = a.lease.ref
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout) // Also counts the time behind other requests.
	defer cancel()
	started, err := l.postWithin(ctx, timeout, ":start-attempt", body)
	if a.isConfirmed = err == nil; started.Code != "not-found" && started.Reason != "version" {
		return started, err
	}
	a.id = ""
	defer a.closeLease()
	if l.spec.overdueAfter == nil {
		return started, fmt.Errorf("a schedule requires nodes of 0.6.0 or later: %w", err)
	}
	return l.postWithin(ctx, timeout, ":start-job", map[string]any{"overdueAfterMs": body["overdueAfterMs"], "step": c.isNamed()})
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
	} else if via == byRequest && c.nodes.hasNewNode.Load() {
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
