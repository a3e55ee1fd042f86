package holdfast

// A try sends a request once, to one address. Its result updates the address table.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"
)

// overdueMax is how long a node that hangs can delay a new client. With 2 s, the clients of a slow cluster keep each other out.
const overdueMax = 5 * time.Second

// activity is the part of an address that the table's rules do not read.
type activity struct {
	failure   error
	short     []*try // In flight, and no long polls.
	slow      []*try // See failover.go.
	query     *try   // See discovery.go.
	isWatched bool
}

// The mutex of nodes guards a try's last seven fields.
type try struct {
	request
	address    *address
	sent       time.Time
	done       chan struct{}
	abandon    context.CancelCauseFunc // Set if the failover watch covers it.
	leave      func() bool             // Set if its request may be resent. Returns false if that has too many tries in flight.
	route      route
	background context.Context // Ends the try once its request no longer waits for it.

	isEager bool   // It is a call's short try in a cluster that was quiet, and so overdue after resendAfter.
	node    string // The one that it probably reaches.

	overdueAt   time.Time
	term        int64 // With leader, what the client knew last.
	leader      string
	isUnreached bool // It has waited for slowAfter for the address's first TCP connection.
	isOver      bool
	isLeft      bool // It stays open, but its request has moved on.
	hasRotated  bool // Its response had no leader, and the next try at its address gets a new connection.
}

// newTry requires the mutex.
func (n *nodes) newTry(a *address, r request) *try {
	t := &try{request: r, address: a, sent: time.Now(), done: make(chan struct{}), term: n.table.term, leader: n.table.leader}
	t.background = n.background
	t.isEager, t.node = n.table.wasQuiet && r.held == 0 && !r.isBackground(), a.node
	limit := overdueMax
	if t.isEager {
		limit = resendAfter
	}
	t.overdueAt = t.sent.Add(r.held + min(r.timeout/2, limit))
	return t
}

func (t *try) isOverdue() bool { return t.hasUsed(1) }

// hasUsed reports whether this share of the time until the try is overdue has passed.
func (t *try) hasUsed(share float64) bool {
	return t.isUnreached || time.Since(t.sent).Seconds() > share*t.overdueAt.Sub(t.sent).Seconds()
}

// exchange returns an error, and no body, unless a node of this cluster responded or a gateway redirected.
func (n *nodes) exchange(ctx context.Context, t *try, timeout time.Duration) (response, error) {
	defer n.endTry(t)
	if ahead, wait := n.beginTry(t, timeout); ahead != nil {
		sleepUnless(ctx, wait, ahead.done)
	}
	n.mutex.Lock()
	d, cluster := destination{base: t.address.url, route: &t.route, onUnreached: func() { n.recordUnreached(t) }}, n.cluster
	if t.cluster != nil {
		cluster = t.cluster
	}
	d.clusterID = cluster.id
	n.mutex.Unlock()

	result, err := n.sendAuthenticated(t.request, func(token string) (response, error) {
		if t.operation != "" {
			return n.sendBatchable(ctx, d, t.request, token, timeout-time.Since(t.sent))
		}
		return n.send(ctx, d, t.request, token, timeout-time.Since(t.sent))
	})
	if err != nil && ctx.Err() != nil || errors.Is(err, errUnbatched) {
		return response{}, err
	}
	return n.record(t, result, err)
}

// beginTry returns a try to wait for, or nil. A client with one caller then needs one connection, even if the node is slow.
func (n *nodes) beginTry(t *try, timeout time.Duration) (ahead *try, wait time.Duration) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	a := t.address
	if len(a.short) == 1 && a.state != stateSilent {
		// Even a quiet cluster holds a keepalive until its next heartbeat.
		if other := a.short[0]; t.isBackground() || other.isDiscovery || other.isRenewal && !n.table.isQuiet {
			ahead = other
		}
	}
	if t.held == 0 && !t.isLeft {
		a.short = append(a.short, t)
	}
	return ahead, n.table.turnWait(timeout)
}

func (n *nodes) endTry(t *try) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	t.unlist()
	t.isOver = true
	close(t.done)
}

// unlist requires the mutex.
func (t *try) unlist() {
	a, isThis := t.address, func(each *try) bool { return each == t }
	a.short, a.slow = slices.DeleteFunc(a.short, isThis), slices.DeleteFunc(a.slow, isThis)
}

func (n *nodes) recordUnreached(t *try) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	t.isUnreached = !t.address.isOpen()
	n.checkSlowTries()
	n.maybeConnectBeside(t.address)
}

func (n *nodes) record(t *try, result response, err error) (response, error) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	a := t.address
	if err == nil {
		result.verdict, result.needsToken = classify(result, n.cluster.id, hasPrefix(a.url))
	}
	switch result.verdict {
	case noResponse:
		var failure net.Error
		if why, _ := explain(a.url, err); errors.As(err, &failure) && failure.Timeout() {
			n.recordFailure(a, stateSilent, why)
			n.demote(&t.route)
		} else {
			n.recordFailure(a, stateFailed, why)
		}
		return response{}, err
	case notNode:
		n.recordFailure(a, stateFailed, notNodeError(a.url, result.status))
		return response{verdict: notNode, status: result.status, needsToken: result.needsToken, token: result.token}, a.failure
	case otherCluster:
		n.recordFailure(a, stateFailed, fmt.Errorf("%s belongs to another cluster", a.url))
		if a.isTrusted = slices.Contains(n.given, a.url); a.isTrusted {
			n.maybeSurvey()
		}
		return response{verdict: otherCluster, cluster: result.cluster}, a.failure
	}
	n.recordResponse(t, result)
	return result, nil
}

func notNodeError(url string, status int) error {
	if hasPrefix(url) && (status == http.StatusNotFound || status == http.StatusMethodNotAllowed) {
		return fmt.Errorf("%s responded with %d, so its path is probably wrong: remove the path, unless a gateway requires one", url, status)
	}
	return fmt.Errorf("%s responded with %d, but is not a Holdfast node", url, status)
}

// The callers of the remaining methods hold the mutex.

func (n *nodes) recordFailure(a *address, state addressState, why error) {
	a.failure = why
	n.table.recordFailure(a, state, time.Now())
}

// recordSilence follows a try that has had no response for too long. The next one at its address gets a new connection.
func (n *nodes) recordSilence(t *try, why error) {
	n.recordFailure(t.address, stateSilent, why)
	n.demote(&t.route)
	n.connections.closeIdle(t.address.url, t.sent)
}

func (n *nodes) recordResponse(t *try, result response) {
	a, isView, wasOpen := t.address, len(result.Members) > 0, t.address.isOpen()
	a.isTrusted, a.node, a.failure = true, result.node, nil
	if n.cluster.id == "" {
		n.cluster.id = result.cluster
	}
	if result.verdict != retryable && n.respondedAt.IsZero() {
		n.respondedAt = time.Now()
	}
	if t.held == 0 {
		n.table.recordLatency(time.Since(t.sent), result.verdict == final, time.Now())
		// A prompt query is no sign of a quiet cluster, because the client's whole fleet may be starting.
		if (result.verdict == final || result.Code == "overloaded") && (n.table.wasQuiet || !t.isDiscovery) {
			n.table.recordLoad(result.verdict == final, t.isBackground(), result.term > t.term, time.Now())
		}
	}
	if isView {
		n.adoptMembers(result.clusterView)
	}
	if result.verdict == redirected || result.Code == "no-leader" || result.Code == "indeterminate" || isView && result.Leader == "" {
		if t.hasRotated = a.mayRotate(time.Now()); t.hasRotated {
			n.demote(&t.route)
			n.connections.closeIdle(a.url, time.Now())
		}
	}
	switch {
	case result.Reason == "connections", t.isRenewal && result.needsToken: // Another node may accept it.
		n.recordFailure(a, stateFailed, nil)
	case result.verdict != final, isView && result.Leader == "":
		n.recordFailure(a, stateRejecting, nil)
	case result.status >= http.StatusBadRequest: // A follower rejects some requests itself, even without a leader.
		n.table.recordSuccess(a, a.term, "")
	case t.isDirect || t.method == "GET" || result.isProxied:
		n.table.recordSuccess(a, result.term, result.Leader)
	default:
		n.table.recordSuccess(a, result.term, result.node)
	}
	if a.isOpen() != wasOpen || isView {
		n.checkSlowTries()
	}
}
