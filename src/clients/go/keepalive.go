package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

var errNoResponse = errors.New("no response")

// keepAliveCall is one keepalive, from its first try to its first final response. It runs as up to three concurrent copies, each of which
// retries at the address that the rotation picks.
type keepAliveCall struct {
	nodes     *nodes
	request   request
	session   context.Context                 // Ends the tries that outlive the call.
	onFailure func(address string, why error) // Receives each try that has failed or is overdue.
	end       time.Time
	done      chan struct{} // Closed once result is set.
	result    response

	// The mutex of nodes guards these fields, and those of the copies.
	copies      []*keepAliveCopy
	started     map[string]int // The number of the latest try at each address, from 1.
	tries       int
	respondedAt time.Time
	isDone      bool
}

type keepAliveCopy struct {
	cancel    context.CancelFunc
	pendingAt string // Empty between tries.
	since     time.Time
	isOverdue bool
}

// keepAlive returns the first final response, like request. The timeout of r is the rest of the lease.
func (n *nodes) keepAlive(ctx, session context.Context, r request, onFailure func(string, error)) (response, error) {
	if n.tokenFunc != nil {
		if _, err := n.suppliedToken(ctx, "", r.timeout); err != nil {
			return response{}, err
		}
	}
	ctx, cancel := joined(ctx, session)
	defer cancel()
	k := &keepAliveCall{
		nodes: n, request: r, session: session, onFailure: onFailure,
		end: time.Now().Add(r.timeout), done: make(chan struct{}), started: map[string]int{},
	}
	for left := r.timeout; left > 0 && ctx.Err() == nil && !k.hasEnded(); left = time.Until(k.end) {
		for _, address := range k.hedge(hedgePause(left) * 9 / 10) {
			onFailure(address, errNoResponse)
		}
		sleepUnless(ctx, min(hedgePause(left), left), k.done)
	}
	if k.finish("", response{}); k.result.verdict != final {
		return response{}, fmt.Errorf("%w: no node renewed the session", ErrUnavailable)
	}
	return k.result, k.result.rejection()
}

// hedge starts another copy if it may, and returns the addresses whose responses are overdue.
func (k *keepAliveCall) hedge(overdueAfter time.Duration) (overdue []string) {
	n := k.nodes
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if k.isDone {
		return nil
	} else if len(k.copies) > 0 {
		n.probeNonCandidates(retryPause)
	}
	ages := make([]time.Duration, len(k.copies))
	for i, c := range k.copies {
		if c.pendingAt != "" {
			ages[i] = time.Since(c.since)
		}
		if ages[i] >= overdueAfter {
			c.isOverdue, overdue = true, append(overdue, c.pendingAt)
			n.rotation.recordFailure(c.pendingAt, stateFailed, time.Now())
			n.connections.closeSilent(c.pendingAt, c.since)
		}
	}
	if i, ok := nextCopy(ages, time.Since(k.respondedAt)); ok {
		if i < len(k.copies) {
			k.copies[i].cancel()
			k.copies = slices.Delete(k.copies, i, i+1)
		}
		ctx, cancel := context.WithCancel(k.session)
		c := &keepAliveCopy{cancel: cancel}
		k.copies = append(k.copies, c)
		go k.retry(ctx, c)
	}
	return overdue
}

func (k *keepAliveCall) retry(ctx context.Context, c *keepAliveCopy) {
	defer c.cancel()
	for state := (retries{}); ctx.Err() == nil && time.Now().Before(k.end); {
		address := k.beginTry(c)
		result, err := k.nodes.tryKeepAlive(ctx, address, k.request, time.Until(k.end))
		hasUntried := k.endTry(c, result)
		if ctx.Err() != nil || k.hasEnded() {
			return
		}
		if why := failureOf(result, err); why != nil {
			k.onFailure(address, why)
		}
		if result.needsToken && k.nodes.replaceToken(ctx, result.token, time.Until(k.end), &state) {
			continue
		}
		if result.verdict == final {
			k.finish(address, result)
			return
		}
		if pause := copyPause(state.pauses, hasUntried, milliseconds(result.RetryAfterMs)); pause > 0 {
			state.pauses, state.hasNewToken = state.pauses+1, false
			sleep(ctx, pause)
		}
	}
}

func (k *keepAliveCall) beginTry(c *keepAliveCopy) string {
	n := k.nodes
	n.mutex.Lock()
	defer n.mutex.Unlock()
	var pending []string
	for _, each := range k.copies {
		pending = append(pending, each.pendingAt)
	}
	n.followOtherRequests()
	c.pendingAt, c.since = n.rotation.pick(n.keepAliveCandidates(), k.started, pending), time.Now()
	k.tries++
	k.started[c.pendingAt] = k.tries
	return c.pendingAt
}

func (k *keepAliveCall) endTry(c *keepAliveCopy, result response) (hasUntried bool) {
	k.nodes.mutex.Lock()
	defer k.nodes.mutex.Unlock()
	if c.pendingAt, c.isOverdue = "", false; result.verdict != noResponse {
		k.respondedAt = time.Now()
	}
	return slices.ContainsFunc(k.nodes.keepAliveCandidates(), func(address string) bool { return k.started[address] == 0 })
}

func (k *keepAliveCall) hasEnded() bool {
	k.nodes.mutex.Lock()
	defer k.nodes.mutex.Unlock()
	return k.isDone
}

// finish sets the result, unless there is one already.
func (k *keepAliveCall) finish(address string, result response) {
	n := k.nodes
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if k.isDone {
		return
	}
	k.isDone, k.result = true, result
	close(k.done)
	for _, c := range k.copies {
		if c.pendingAt == "" {
			c.cancel()
		} else {
			time.AfterFunc(backgroundTimeout, c.cancel)
		}
		if result.status == http.StatusOK && c.isOverdue && c.pendingAt != address { // Other requests would hang there too.
			n.markFailed(c.pendingAt, fmt.Errorf("%s did not respond in time", c.pendingAt), true)
		}
	}
	if result.status == http.StatusOK {
		n.maybeGrow(k.session, k.request)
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
