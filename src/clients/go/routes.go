package holdfast

// Packets to a node's advertised address may be dropped silently, as behind a load balancer. So no request goes to such an address before
// it has responded to a probe, and an address that has failed is probed in the background while requests use the others.

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// probeWait is how long a redirected request waits for its target. The probe itself continues, because the network may only be slow.
	probeWait = time.Second
	// probeInterval is how long a response or a failure counts as current.
	probeInterval = 10 * time.Second
)

// route is what the client knows about one address. The mutex of nodes guards it.
type route struct {
	nodeID           string
	ignoresPrefix    bool // A node or gateway has shown that it has no route under the address's path.
	hasWorkingPrefix bool // A node has served a request under that path.
	respondedAt      time.Time
	failure          error // Nil if a node of this cluster has responded since.
	failedAt         time.Time
	isSilent         bool          // The failure was a timeout, so another attempt would be expensive.
	probe            chan struct{} // Closed when the probe in flight ends. Nil if there is none.
	probedAt         time.Time
}

// detour exists while followers must proxy all requests, because the client cannot use the leader's address.
type detour struct {
	target string // Empty if the client may not even probe it.
	term   int64
}

// reach returns nil if a redirect to the target should be followed.
func (n *nodes) reach(ctx context.Context, target string) error {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	route := n.routeTo(target)
	isCurrent := func() bool { return route.failure == nil && time.Since(route.respondedAt) < probeInterval }
	if isCurrent() {
		return nil
	}
	if n.startProbe(target); !route.isSilent {
		done, left := route.probe, probeWait-time.Since(route.probedAt)
		n.mutex.Unlock()
		sleepUnless(ctx, left, done)
		n.mutex.Lock()
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !isCurrent() && (route.failure == nil || route.probe != nil && !route.isSilent):
		n.markFailed(target, fmt.Errorf("%s did not respond in time", target), true)
	}
	return route.failure
}

// The callers of the remaining methods hold the mutex.

func (n *nodes) routeTo(address string) *route {
	if n.routes[address] == nil {
		n.routes[address] = &route{}
	}
	return n.routes[address]
}

// candidates returns the addresses that work. If there are none, it returns those that fail quickly, or else the silent ones.
func (n *nodes) candidates() []string {
	var working, failing, silent []string
	for _, address := range n.known {
		switch route := n.routeTo(address); {
		case n.isUnproven(address):
		case route.failure == nil:
			working = append(working, address)
		case route.isSilent:
			silent = append(silent, address)
		default:
			failing = append(failing, address)
		}
	}
	if len(working) > 0 {
		return working
	} else if len(failing) > 0 {
		return failing
	}
	return silent
}

func (n *nodes) isUnproven(address string) bool {
	return n.routeTo(address).respondedAt.IsZero() && !slices.Contains(n.given, address)
}

func (n *nodes) markReachable(address string, term int64) {
	route := n.routeTo(address)
	route.respondedAt, route.failure, route.isSilent = time.Now(), nil, false
	if n.detour != nil && (n.detour.target == address || term > n.detour.term) { // The next leader may be reachable.
		n.detour = nil
	}
}

func (n *nodes) markFailed(address string, why error, isSilent bool) {
	route := n.routeTo(address)
	route.failure, route.failedAt, route.isSilent = why, time.Now(), isSilent
	if n.leader == address {
		n.leader = ""
	}
}

// probeUnusable probes the new addresses, and those whose last failure is older than age.
func (n *nodes) probeUnusable(age time.Duration) {
	var addresses []string
	if len(n.known) > 1 { // Otherwise every attempt goes there anyway.
		addresses = n.known
	}
	if n.detour != nil && n.detour.target != "" {
		addresses = append(slices.Clip(addresses), n.detour.target)
	}
	for _, address := range addresses {
		if route := n.routeTo(address); (route.failure != nil || n.isUnproven(address)) && time.Since(route.failedAt) > age {
			n.startProbe(address)
		}
	}
}

func (n *nodes) startProbe(address string) {
	route, ctx := n.routeTo(address), n.background
	if route.probe != nil {
		return
	}
	route.probe, route.probedAt = make(chan struct{}), time.Now()
	go func() {
		_, _ = n.exchange(ctx, address, probeRequest, attemptTimeout)
		n.mutex.Lock()
		defer n.mutex.Unlock()
		route.isSilent = route.failure != nil && time.Since(route.probedAt) >= probeWait
		close(route.probe)
		route.probe = nil
	}()
}

var probeRequest = request{method: "GET", path: "/v1/cluster", isDirect: true, isProbe: true}
