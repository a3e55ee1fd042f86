package holdfast

import (
	"cmp"
	"slices"
	"time"
)

const (
	rotationMax = 3
	// calmPeriod is how long the rotation does not grow after a failure, because other clients may need a handshake more.
	calmPeriod = 10 * time.Second
)

// addressState is the result of an address's latest try, best first.
type addressState int

const (
	stateRenewed   addressState = iota // The address is in the rotation.
	stateResponded                     // It returned an error or a redirect, so its connection is probably still open.
	stateUnused                        // It was never tried, or was taken out of the rotation.
	stateFailed                        // The connection failed, or the response is overdue.
)

// rotation decides where keepalives go. They rotate over a few nodes, so that the connections that a failover needs are already open. The
// cases are in test/conformance/rules/keepalives.json.
type rotation struct {
	size    int // The number of nodes that the cluster asks for.
	entries []*rotationEntry
	turn    int64
	growAt  time.Time
}

type rotationEntry struct {
	address string
	state   addressState
	turn    int64  // Higher for an address that was chosen more recently.
	node    string // The ID of the node that last renewed at this address.
}

// pick returns the address for a keepalive's next try, given the number of its latest try at each, and where tries are pending. The
// order of the candidates breaks ties.
func (r *rotation) pick(candidates []string, started map[string]int, pending []string) string {
	withFewerThan := func(copies int) []string {
		return filter(candidates, func(a string) bool { return len(filter(pending, func(b string) bool { return a == b })) < copies })
	}
	// A second copy at an address needs another connection, and a third would leave none for the others.
	if idle := withFewerThan(1); slices.ContainsFunc(idle, func(address string) bool { return r.entryOf(address).state != stateFailed }) {
		candidates = idle
	} else if allowed := withFewerThan(2); len(allowed) > 0 {
		candidates = allowed
	}
	least := slices.MinFunc(candidates, func(a, b string) int { return started[a] - started[b] })
	return r.takeBest(filter(candidates, func(address string) bool { return started[address] == started[least] }))
}

// grow returns an address for an extra keepalive that adds it to the rotation, or "" if it is not time for one.
func (r *rotation) grow(candidates []string, now time.Time) string {
	others := filter(candidates, func(address string) bool { return r.entryOf(address).state != stateRenewed })
	if now.Before(r.growAt) || len(candidates)-len(others) >= r.size {
		return ""
	}
	return r.takeBest(slices.DeleteFunc(others, r.isAlias))
}

func (r *rotation) recordFailure(address string, state addressState, now time.Time) {
	r.entryOf(address).state, r.growAt = state, now.Add(calmPeriod)
}

// recordRenewal returns the addresses that are no longer needed. Their idle keepalive connections must be closed.
func (r *rotation) recordRenewal(address, node string, keepAliveNodes int) (dropped []string) {
	r.size = min(max(1, keepAliveNodes), rotationMax)
	entry := r.entryOf(address)
	// A load balancer's address stays in the rotation, whichever node it chooses later.
	if entry.node = node; entry.state != stateRenewed && r.isAlias(address) {
		entry.state, dropped = stateUnused, []string{address}
	} else {
		entry.state = stateRenewed
	}
	open := filter(r.entries, func(e *rotationEntry) bool { return e.state <= stateResponded })
	slices.SortStableFunc(open, func(a, b *rotationEntry) int {
		if a.state != b.state {
			return cmp.Compare(a.state, b.state)
		}
		return cmp.Compare(b.turn, a.turn)
	})
	for _, surplus := range open[min(r.size, len(open)):] {
		surplus.state, dropped = stateUnused, append(dropped, surplus.address)
	}
	return dropped
}

// retain forgets all other addresses, and returns them.
func (r *rotation) retain(addresses []string) (dropped []string) {
	for _, entry := range r.entries {
		if !slices.Contains(addresses, entry.address) {
			dropped = append(dropped, entry.address)
		}
	}
	r.entries = slices.DeleteFunc(r.entries, func(e *rotationEntry) bool { return slices.Contains(dropped, e.address) })
	return dropped
}

// isAlias reports whether the address leads to a node that is already in the rotation.
func (r *rotation) isAlias(address string) bool {
	node := r.entryOf(address).node
	return node != "" && slices.ContainsFunc(r.entries, func(e *rotationEntry) bool { return e.state == stateRenewed && e.node == node })
}

func (r *rotation) takeBest(addresses []string) string {
	if len(addresses) == 0 {
		return ""
	}
	best := r.entryOf(addresses[0])
	for _, address := range addresses[1:] {
		if e := r.entryOf(address); e.state < best.state || e.state == best.state && e.turn < best.turn {
			best = e
		}
	}
	r.turn++
	best.turn = r.turn
	return best.address
}

func (r *rotation) entryOf(address string) *rotationEntry {
	for _, entry := range r.entries {
		if entry.address == address {
			return entry
		}
	}
	entry := &rotationEntry{address: address, state: stateUnused}
	r.entries = append(r.entries, entry)
	return entry
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(each T) bool { return !keep(each) })
}
