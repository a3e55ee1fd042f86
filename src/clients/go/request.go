package holdfast

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"
)

type request struct {
	method, path string
	session      string
	body         map[string]any
	newFields    map[string]any // More of the body, which nodes before 0.5.0 reject, and which may be dropped.
	held         time.Duration  // How long a node may keep the request open.
	timeout      time.Duration  // Default: the client's.
	isDirect     bool           // Any node serves it, so its response does not identify the leader.
	isRenewal    bool
	isDiscovery  bool      // Too rare to keep a connection open, so it borrows that of the keepalives.
	isProbe      bool      // Its connection is not kept.
	passOn       bool      // A follower must proxy it to the leader.
	cluster      *identity // Set for a request of a session, which no other cluster may serve.
}

// isCall reports whether the request counts toward callsMax.
func (r request) isCall() bool { return r.held == 0 && !r.isRenewal && !r.isDirect }

// retries is the state of one request across its attempts.
type retries struct {
	begun, end  time.Time
	firstPause  time.Time
	pauses      int
	redirects   int
	failure     error           // The most informative failure so far.
	tried       map[string]bool // In this round.
	isPermanent map[string]bool // Endpoints that will always fail in the same way.
	hasNewToken bool            // The token was replaced since the last failure.
	hasListener bool            // Some endpoint has done more than refuse the connection.
}

// request retries the request, unchanged, until a response is final. It follows redirects, and tries another node after a failure. A rejection
// is returned as an *Error, together with its response.
func (n *nodes) request(ctx context.Context, r request) (response, error) {
	if len(r.newFields) == 0 || !n.hasNewNode.Load() {
		return n.retry(ctx, r)
	}
	extended := r
	extended.body = maps.Clone(r.newFields)
	maps.Copy(extended.body, r.body)
	result, err := n.retry(ctx, extended)
	if slices.ContainsFunc(result.Errors, func(e fieldError) bool { return e.Unknown }) { // A new follower may proxy to an old leader.
		wasRetried := result.isRetried
		result, err = n.retry(ctx, r)
		result.isRetried = result.isRetried || wasRetried
	}
	return result, err
}

func (n *nodes) retry(ctx context.Context, r request) (response, error) {
	if r.timeout == 0 {
		r.timeout = n.timeout
	}
	if n.tokenFunc != nil {
		if _, err := n.suppliedToken(ctx, "", r.timeout); err != nil {
			return response{}, err
		}
	}
	now := time.Now()
	state := retries{begun: now, end: now.Add(r.timeout + r.held), tried: map[string]bool{}, isPermanent: map[string]bool{}}
	for next := ""; ; {
		if r.cluster != nil && r.cluster.ctx.Err() != nil {
			return response{verdict: final, status: http.StatusGone, Code: "session-expired", Detail: replacedDetail}, replacedError()
		}
		if !n.takeSlot(ctx, r, &state) {
			return response{}, n.giveUp(ctx, &state)
		}
		origin := next
		if next = ""; origin == "" {
			origin = n.pick(state.tried)
		}
		timeout := min(time.Until(state.end), attemptTimeout+r.held)
		result, err := n.attempt(ctx, origin, r, max(100*time.Millisecond, timeout))
		n.returnSlot(r, result.verdict == final)
		switch {
		case err != nil && ctx.Err() != nil:
			return response{}, n.giveUp(ctx, &state)
		case lacksTLS(err) && time.Now().Before(state.end) && n.fallBackToHTTP():
			continue
		case result.needsToken && n.replaceToken(ctx, result.token, r.timeout, &state):
			next = origin
			continue
		case result.Reason == "version" && time.Since(state.begun) < min(r.timeout, 5*time.Second):
			// A new cluster rejects newer fields until all members have reported their version.
			sleep(ctx, retryPause)
			continue
		case result.verdict == final:
			return n.finish(origin, r, result, state.failure != nil)
		case result.verdict == redirected && state.redirects < redirectsMax:
			state.redirects++
			if next, err = n.follow(ctx, origin, result); err == nil {
				continue
			} else if !result.wasPassedOn {
				next = origin
				continue
			} else if errors.Is(err, errInsecure) && result.cluster == "" { // Nodes before 0.5.0 do not proxy every route.
				return response{}, err
			}
		}
		n.recordFailure(origin)
		pause := state.recordFailure(origin, result, err)
		failure := state.failure
		n.lastFailure.Store(&failure)
		if time.Until(state.end) <= pause || n.isFutile(&state) || !sleep(ctx, pause) {
			return response{}, n.giveUp(ctx, &state)
		}
	}
}

var errInsecure = errors.New("no node with TLS")

// follow returns the target of a redirect. If that is unusable, it returns an error, and followers proxy all requests from now on.
func (n *nodes) follow(ctx context.Context, origin string, redirect response) (string, error) {
	target, err := addressOf(redirect.location)
	if err != nil || isTLS(origin) && !isTLS(target) {
		target, err = "", fmt.Errorf("%s redirects to %q, which is %w", origin, target, errInsecure)
	} else if err = n.reach(ctx, target); err == nil {
		n.recordResponse(origin, target, redirect.term)
		return target, nil
	}
	if ctx.Err() == nil {
		n.recordResponse(origin, origin, redirect.term)
		n.mutex.Lock()
		if target == "" || n.routeTo(target).failure != nil { // Otherwise it has just responded, and no probe would end the detour.
			n.detour = &detour{target: target, term: redirect.term}
		}
		n.mutex.Unlock()
	}
	return "", err
}

// replaceToken returns true if there is a new token to retry with. The time that this takes does not count toward the timeout.
func (n *nodes) replaceToken(ctx context.Context, rejected string, timeout time.Duration, state *retries) bool {
	if n.tokenFunc == nil || state.hasNewToken {
		return false
	}
	begun := time.Now()
	token, _ := n.suppliedToken(ctx, rejected, timeout)
	state.hasNewToken, state.end = token != rejected, state.end.Add(time.Since(begun))
	return state.hasNewToken
}

func (n *nodes) finish(origin string, r request, result response, isRetried bool) (response, error) {
	leader := origin
	if r.isDirect {
		leader = ""
	}
	n.recordResponse(origin, leader, result.term)
	result.isRetried = isRetried
	return result, result.rejection()
}

// rejection returns the *Error for a final response, or nil for a success.
func (r response) rejection() error {
	if r.status < 300 {
		return nil
	}
	rejection := &Error{Code: r.Code, Reason: r.Reason, Detail: r.Detail, Holder: r.blocker()}
	if rejection.Reason == "" {
		rejection.Reason = r.Ended.session.Reason
	}
	return rejection
}

// takeSlot waits until a short request may be sent. Time in this queue counts toward the timeout only while no request completes.
func (n *nodes) takeSlot(ctx context.Context, r request, state *retries) bool {
	if ctx.Err() != nil || !r.isCall() {
		return ctx.Err() == nil
	}
	for queuedAt := time.Now(); ; {
		hasSlot := false
		timer := time.NewTimer(max(time.Until(state.end), 100*time.Millisecond))
		select {
		case n.slotsFor(r) <- struct{}{}:
			hasSlot = true
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		n.mutex.Lock()
		progress := n.servedAt.Sub(queuedAt)
		n.mutex.Unlock()
		if progress > 0 {
			state.end, queuedAt = state.end.Add(progress), queuedAt.Add(progress)
		}
		if hasSlot || progress <= 0 || ctx.Err() != nil {
			return hasSlot
		}
	}
}

func (n *nodes) returnSlot(r request, isServed bool) {
	if !r.isCall() {
		return
	}
	if isServed {
		n.mutex.Lock()
		n.servedAt = time.Now()
		n.mutex.Unlock()
	}
	<-n.slotsFor(r)
}

func (n *nodes) slotsFor(r request) chan struct{} {
	if r.method == "DELETE" {
		return n.releaseSlots
	}
	return n.slots
}

// recordFailure returns the pause before the next attempt.
func (s *retries) recordFailure(origin string, result response, err error) time.Duration {
	var lookup *net.DNSError
	s.hasListener = s.hasListener || result.verdict != noResponse || !errors.Is(err, syscall.ECONNREFUSED) && !errors.As(err, &lookup)
	s.redirects, s.hasNewToken = 0, false
	switch {
	case result.verdict == noResponse:
		why, isPermanent := explain(origin, err)
		if s.failure == nil || !errors.Is(err, context.DeadlineExceeded) { // A timeout explains less than an earlier failure.
			s.failure = why
		}
		s.isPermanent[origin] = isPermanent
	case err != nil:
		s.failure, s.isPermanent[origin] = err, result.isPermanent()
	default:
		s.failure, s.isPermanent[origin] = fmt.Errorf("%s: %s", origin, result.Detail), result.isPermanent()
	}
	if errors.Is(err, errAbandoned) {
		return 0
	}
	if s.pauses == 0 {
		s.firstPause = time.Now()
	}
	pause := backoffPause(s.pauses, backoffCeiling(time.Since(s.begun)), requestedPause(result, time.Since(s.firstPause)))
	s.pauses++
	return pause
}

// isFutile detects a misconfiguration before any node has responded: all endpoints fail permanently, or nothing has listened for two
// seconds and the caller has set no timeout.
func (n *nodes) isFutile(s *retries) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	mayRecover := slices.ContainsFunc(n.known, func(origin string) bool { return !s.isPermanent[origin] })
	isAbsent := mayFailFast(n.hasResponded, n.hasTimeout, s.hasListener) && time.Since(s.begun) > 2*time.Second
	return isAbsent || !n.hasResponded && !mayRecover
}

func (n *nodes) giveUp(ctx context.Context, s *retries) error {
	failure := s.failure
	switch {
	case failure == nil && ctx.Err() == context.DeadlineExceeded:
		failure = errors.New("no node has responded yet")
	case failure == nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case failure == nil:
		failure = errors.New("earlier requests got no response")
	case !s.hasListener && n.areDevEndpoints():
		failure = fmt.Errorf("%w; start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS", failure)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w (%w)", ErrUnavailable, failure, context.Cause(ctx))
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, failure)
}
