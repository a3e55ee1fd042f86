package holdfast

// Single tries of a client's keepalives, whose results drive its rotation. Any node proxies a keepalive, so none of this depends on
// finding the leader.

import (
	"cmp"
	"context"
	"hash/maphash"
	"net/http"
	"slices"
	"time"
)

// backgroundTimeout limits a try that nothing waits for. Canceling it sooner would close its connection.
const backgroundTimeout = 5 * time.Second

// keepAliveRoutes is guarded by the mutex of nodes.
type keepAliveRoutes struct {
	rotation  rotation
	order     maphash.Seed // Spreads the clients over the nodes.
	followed  string       // Where other requests last went.
	preferred string       // The same, or the target of a later redirect.
	standIn   string       // The follower that other requests start at until the new leader is known.
	isGrowing bool
}

func (n *nodes) tryKeepAlive(ctx context.Context, address string, r request, timeout time.Duration) (response, error) {
	result, err := n.exchange(ctx, address, r, timeout)
	n.mutex.Lock()
	defer n.mutex.Unlock()
	switch {
	case err != nil && ctx.Err() != nil, r.cluster != n.cluster:
	case result.verdict == noResponse:
		n.rotation.recordFailure(address, stateFailed, time.Now())
	case result.verdict == final && result.status == http.StatusOK:
		n.connections.closeKeepAlives(n.rotation.recordRenewal(address, result.node, result.KeepAliveNodes))
		n.maybeReplaceLeader(address, result)
	case result.Code != "session-expired" && result.Code != "not-found": // The end of one session says nothing about the node.
		state := stateResponded
		if result.verdict == final { // Another node may accept the keepalive.
			state = stateFailed
		}
		n.rotation.recordFailure(address, state, time.Now())
	}
	if result.verdict == redirected { // The node cannot proxy, and the leader may not have been discovered yet.
		if target, err := addressOf(result.location); err == nil && (isTLS(target) || !isTLS(address)) {
			n.preferred = target
			n.probeNonCandidates(retryPause)
		}
	}
	return result, err
}

// The callers of the remaining methods hold the mutex.

// maybeReplaceLeader spares an idle client's next request the search for a new leader. The old one may be silent.
func (n *nodes) maybeReplaceLeader(address string, renewal response) {
	isUnknown := n.leader == "" || n.leader == n.standIn
	if renewal.term > n.term || renewal.term == n.term && isUnknown && !renewal.isProxied {
		if n.leader, n.term, n.standIn = address, renewal.term, ""; renewal.isProxied {
			n.standIn = address
		}
	}
}

// maybeGrow repeats a successful keepalive at one more node, so that no lease has to wait for that handshake.
func (n *nodes) maybeGrow(ctx context.Context, r request) {
	if n.isGrowing {
		return
	}
	n.probeNonCandidates(probeInterval)
	if address := n.rotation.grow(n.keepAliveCandidates(), time.Now()); address != "" {
		n.isGrowing = true
		go func() {
			_, _ = n.tryKeepAlive(ctx, address, r, backgroundTimeout)
			n.mutex.Lock()
			defer n.mutex.Unlock()
			n.isGrowing = false
		}()
	}
}

// followOtherRequests prefers the node that they use. Without rotation, keepalives move there.
func (n *nodes) followOtherRequests() {
	if n.leader != "" && n.leader != n.followed {
		if n.followed, n.preferred = n.leader, n.leader; n.rotation.size <= 1 {
			n.connections.closeKeepAlives(filter(n.rotation.retain(nil), func(address string) bool { return address != n.leader }))
		}
	}
	n.connections.closeKeepAlives(n.rotation.retain(n.keepAliveAddresses()))
}

func (n *nodes) keepAliveAddresses() []string {
	addresses := filter(n.known, func(address string) bool { return address != n.preferred })
	slices.SortFunc(addresses, func(a, b string) int { return cmp.Compare(maphash.String(n.order, a), maphash.String(n.order, b)) })
	if n.preferred == "" {
		return addresses
	}
	return slices.Insert(addresses, 0, n.preferred)
}

// keepAliveCandidates leaves out the addresses that have never been reachable, as behind a load balancer. It is never empty.
func (n *nodes) keepAliveCandidates() []string {
	usable := n.candidates()
	return filter(n.keepAliveAddresses(), func(address string) bool {
		return slices.Contains(usable, address) || !n.routeTo(address).respondedAt.IsZero()
	})
}

// probeNonCandidates probes those whose last failure is older than age.
func (n *nodes) probeNonCandidates(age time.Duration) {
	candidates := n.keepAliveCandidates()
	for _, address := range n.keepAliveAddresses() {
		if !slices.Contains(candidates, address) && time.Since(n.routeTo(address).failedAt) > age {
			n.startProbe(address)
		}
	}
}
