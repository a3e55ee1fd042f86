package holdfast

// A keepalive runs the send loop up to three times at once. The first final response counts.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

var errNoResponse = errors.New("no response")

// keepAlive is like request. The timeout of r is the rest of the lease. A try that loses may finish until the session ends, because canceling it
// would close its connection.
func (n *nodes) keepAlive(ctx, session context.Context, r request) (response, error) {
	c, err := n.newCall(ctx, r)
	if err != nil {
		return response{}, err
	}
	ctx, cancel := joined(ctx, session)
	defer cancel()
	defer n.endKeepAlive(c)
	results := make(chan response, 1)
	for left := r.timeout; left > 0 && ctx.Err() == nil; left = r.timeout - time.Since(c.begun) {
		for _, a := range n.hedge(session, c, hedgePause(left)*9/10, results) {
			r.onFailure(a.url, errNoResponse)
		}
		timer := time.NewTimer(min(hedgePause(left), left))
		select {
		case result := <-results:
			timer.Stop()
			return result, result.rejection()
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return response{}, fmt.Errorf("%w: no node renewed the session", ErrUnavailable)
}

// hedge starts another hedged request if it may, and returns the addresses whose responses are overdue.
func (n *nodes) hedge(session context.Context, c *call, overdueAfter time.Duration, results chan response) (overdue []*address) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	ages := make([]time.Duration, len(c.hedges))
	for i, each := range c.hedges {
		if t := each.try; t != nil && !t.isOver {
			if ages[i] = time.Since(t.sent); ages[i] >= overdueAfter {
				overdue = append(overdue, t.address)
				n.recordSilence(t, errNoResponse)
			}
		}
	}
	if !slices.ContainsFunc(n.table.candidates(true), func(a *address) bool { return !slices.Contains(c.tried, a) }) {
		n.queryUntrusted()
	}
	if i, ok := nextHedge(ages, time.Since(c.respondedAt)); ok {
		if i < len(c.hedges) {
			c.hedges[i].cancel()
			c.hedges = slices.Delete(c.hedges, i, i+1)
		}
		ctx, cancel := context.WithCancel(session)
		state := &retries{call: c, cancel: cancel}
		c.hedges = append(c.hedges, state)
		go func() {
			defer cancel()
			if result, _ := n.retry(ctx, state); result.verdict == final {
				offer(results, result)
			}
		}()
	}
	return overdue
}

func (n *nodes) endKeepAlive(c *call) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	c.isOver.Store(true)
	for _, each := range c.hedges {
		if each.try != nil && !each.try.isOver {
			time.AfterFunc(overdueMax, each.cancel)
		} else {
			each.cancel()
		}
	}
}

// failureOf returns nil for a try that renewed the session.
func failureOf(result response, err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return errNoResponse
	case err != nil || result.status < 300:
		return err
	case result.verdict == redirected:
		target, _ := addressOf(result.location) // Without the path, because a session ID is a secret.
		return errors.New("redirect to " + target)
	case result.Detail == "":
		return fmt.Errorf("status %d", result.status)
	}
	return errors.New(result.Detail)
}
