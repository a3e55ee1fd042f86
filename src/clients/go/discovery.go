package holdfast

// A background query fetches the members from one address, and leaves a connection to it open. Packets to an advertised address may be dropped,
// as behind a load balancer, so no request goes there before such a query has succeeded.

import (
	"math/rand"
	"slices"
	"time"
)

const (
	discoveryInterval = time.Minute
	// proxiedCallsMax is the number of calls through a follower that makes a connection to the leader worth its handshake.
	proxiedCallsMax = 16
)

var discoveryRequest = request{method: "GET", path: "/v1/cluster", isDirect: true, isDiscovery: true}

// maintain follows each served request.
func (n *nodes) maintain(t *try, result response) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if index := result.ConfigurationIndex; index != nil && *index != n.configurationIndex || time.Now().After(n.discoverAt) {
		n.discoverAt = time.Now().Add(overdueMax) // Unless it succeeds.
		n.query(t.address)
	}
	if t.isRenewal {
		for _, a := range n.table.resize(result.KeepAliveNodes) {
			n.connections.closeIdle(a.url, time.Now())
		}
		n.maybeGrow(n.table.size)
	} else if n.proxiedCalls++; !result.isProxied {
		n.proxiedCalls = 0
	} else if n.proxiedCalls%proxiedCallsMax == 0 && n.table.isQuiet {
		if n.table.leader == "" {
			n.query(t.address)
		} else {
			n.connect(false, func(a *address) bool { return a.node == n.table.leader })
		}
	}
}

// The callers of the remaining methods hold the mutex.

func (n *nodes) maybeGrow(wanted int) {
	if n.table.mayGrow(wanted, time.Now(), rand.Float64()) {
		n.connect(false, func(*address) bool { return true })
	}
}

// connect opens the best matching address, unless another one is still within its time.
func (n *nodes) connect(isUrgent bool, matches func(*address) bool) {
	share := 1.0
	if n.respondedAt.IsZero() { // Two of five nodes may hang, and two full waits would use up a new client's timeout.
		share = 0.5
	}
	for _, a := range n.table.all {
		switch {
		case !a.isQueried() || a.state != stateUnused:
		case isUrgent && n.table.wasQuiet && time.Since(a.query.sent) >= slowAfter:
			n.recordFailure(a, stateSilent, errNoResponse)
		case !a.query.hasUsed(share):
			return
		}
	}
	if a := n.table.nextToOpen(time.Now(), isUrgent, func(a *address) bool { return !a.isQueried() && matches(a) }); a != nil {
		n.query(a)
	}
}

// queryUntrusted is for a lease in danger, whose queries must not wait for each other.
func (n *nodes) queryUntrusted() {
	for _, a := range n.table.all {
		if !a.isTrusted {
			n.query(a)
		}
	}
}

func (a *address) isQueried() bool { return a.query != nil && !a.query.isOver }

func (n *nodes) query(a *address) {
	if !a.isQueried() {
		t, ctx := n.newQuery(a), n.background
		a.query = t
		go func() { _, _ = n.exchange(ctx, t, defaultTimeout) }()
	}
}

func (n *nodes) newQuery(a *address) *try {
	r := discoveryRequest
	r.timeout = n.timeout
	return n.newTry(a, r)
}

// adoptMembers ignores addresses without TLS if all given ones have it.
func (n *nodes) adoptMembers(view clusterView) {
	if view.Configuration.Index < n.configurationIndex {
		return
	}
	n.configurationIndex, n.discoverAt = view.Configuration.Index, time.Now().Add(discoveryInterval)
	allowsPlain := slices.ContainsFunc(n.given, func(origin string) bool { return !isTLS(origin) })
	known := slices.Clone(n.given)
	for _, i := range rand.Perm(len(view.Members)) { // Spreads the clients over the nodes.
		if origin := view.Members[i].origin(); origin != "" && (allowsPlain || isTLS(origin)) {
			known, n.table.at(origin).node = append(known, origin), view.Members[i].ID
		}
	}
	for _, a := range n.table.all {
		advertisers := filter(view.Members, func(m memberView) bool { return m.origin() == a.url })
		a.isShared = len(view.Members) > 1 && len(advertisers) != 1
	}
	// A gateway may have redirected to an address that no member advertises.
	n.table.all = filter(n.table.all, func(a *address) bool { return slices.Contains(known, a.url) || a.state == stateUp || len(a.short) > 0 })
}
