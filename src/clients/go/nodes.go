package holdfast

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// unreachableFor is how long a node that did not respond is avoided, unless it responds again.
const unreachableFor = 30 * time.Second

// nodes tracks the cluster's members and chooses the node for each attempt.
type nodes struct {
	mismatch atomic.Pointer[Error] // Set once the endpoints are known to belong to two clusters.

	lastFailure atomic.Pointer[error] // Of any attempt, for a call that gives up while the session is opening.

	transport
	configurationIndex atomic.Int64 // Of the last discovery.
	rediscover         chan struct{}
	timeout            time.Duration
	hasTimeout         bool          // The caller set Options.Timeout, perhaps because the nodes start together with the application.
	slots              chan struct{} // One element per short request in flight.

	mutex        sync.Mutex
	given        []string
	plain        []string // What replaces given if the cluster has no TLS. Nil if the client must not fall back.
	known        []string // The given and the discovered addresses. Replaced, never modified.
	members      []memberView
	leader       string // The node to try first, as of term. Empty after it has failed.
	term         int64
	unreachable  map[string]time.Time
	hasResponded bool
	servedAt     time.Time // When a short request last completed.
	isChecked    bool      // All given endpoints are known to belong to one cluster.
	slow         map[*slowAttempt]struct{}
	stopWatch    context.CancelFunc // Set while slow is not empty.
}

func newNodes(options Options) (*nodes, error) {
	n := &nodes{
		timeout: options.Timeout, hasTimeout: options.Timeout != 0, slots: make(chan struct{}, callsMax), rediscover: make(chan struct{}, 1),
		unreachable: map[string]time.Time{}, slow: map[*slowAttempt]struct{}{},
	}
	if !n.hasTimeout {
		n.timeout = 10 * time.Second
	}
	if err := n.configure(options); err != nil {
		return nil, err
	}
	endpoints := options.Endpoints
	if len(endpoints) == 0 {
		endpoints = strings.Split(os.Getenv("HOLDFAST_ENDPOINTS"), ",")
	}
	isSecured := n.token != "" || n.tokenFunc != nil || n.roots != nil || options.TLS != nil
	for _, each := range endpoints {
		if each = strings.TrimSpace(each); each != "" {
			address, err := addressOf(each)
			if err != nil {
				return nil, err
			}
			n.plain = append(n.plain, address)
			if isSecured && !strings.Contains(each, "://") {
				address = "https" + strings.TrimPrefix(address, "http")
			}
			n.given = append(n.given, address)
		}
	}
	if slices.ContainsFunc(n.plain, isTLS) || slices.Equal(n.plain, n.given) {
		n.plain = nil
	}
	if len(n.given) == 0 { // The nodes that `holdfast dev` starts.
		n.given = []string{"http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402"}
	}
	n.known = n.given
	return n, nil
}

// fallBackToHTTP is called if an endpoint does not speak TLS, and returns true if those without a scheme now use HTTP. They get no token: a
// cluster without TLS ignores it, and an impostor must not receive it.
func (n *nodes) fallBackToHTTP() bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.plain != nil && !n.isAnonymous.Swap(true) {
		n.given, n.known, n.leader = n.plain, n.plain, ""
	}
	return n.plain != nil
}

// hedgeTarget returns the node at which the nth duplicate of a request starts, or "" for the original.
func (n *nodes) hedgeTarget(hedge int) string {
	if hedge == 0 {
		return ""
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.known[(slices.Index(n.known, n.leader)+hedge)%len(n.known)]
}

// followConfiguration triggers discovery unless the known members are those of this configuration.
func (n *nodes) followConfiguration(index int64) {
	if n.configurationIndex.Load() != index {
		signal(n.rediscover)
	}
}

// pick returns the leader if it is known, and otherwise the next node that the request has not tried. A request that a follower can proxy
// avoids an unreachable leader.
func (n *nodes) pick(tried map[string]bool, canPassOn bool) string {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader != "" && !(canPassOn && time.Since(n.unreachable[n.leader]) < unreachableFor) {
		return n.leader
	}
	untried := slices.DeleteFunc(slices.Clone(n.known), func(origin string) bool { return tried[origin] })
	if len(untried) == 0 {
		clear(tried)
		untried = n.known
	}
	// Reachable nodes have the zero time, so they come first.
	origin := slices.MinFunc(untried, func(a, b string) int { return n.unreachable[a].Compare(n.unreachable[b]) })
	tried[origin] = true
	return origin
}

// needsProxy reports whether the node should forward a request to the leader, because the client may be unable to reach it.
func (n *nodes) needsProxy(origin string) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	for other, failedAt := range n.unreachable {
		if other != origin && time.Since(failedAt) < unreachableFor {
			return true
		}
	}
	return false
}

// recordResponse notes that origin is reachable, and that leader, if not empty, is the node to use as of the term.
func (n *nodes) recordResponse(origin, leader string, term int64) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	delete(n.unreachable, origin)
	if n.hasResponded = true; isTLS(origin) {
		n.plain = nil
	}
	if leader != "" {
		n.leader, n.term = leader, term
	}
}

func (n *nodes) recordFailure(origin string, isUnreachable bool) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader == origin {
		n.leader = ""
	}
	if delete(n.unreachable, origin); isUnreachable {
		n.unreachable[origin] = time.Now()
	}
}

// checkCluster rejects endpoints of two clusters, with which two processes could hold the same lock. It returns false if it needed
// responses and got none within the timeout.
func (n *nodes) checkCluster(ctx context.Context, timeout time.Duration) (hasResponded bool, err error) {
	n.mutex.Lock()
	given := n.given
	isNeeded := !n.isChecked && len(given) > 1
	n.mutex.Unlock()
	if !isNeeded {
		return true, nil
	}
	if n.tokenFunc != nil {
		if _, err := n.suppliedToken(ctx, ""); err != nil {
			return false, err
		}
	}
	views := make([]response, len(given))
	var all sync.WaitGroup
	for i, origin := range given {
		all.Add(1)
		go func(i int, origin string) {
			defer all.Done()
			views[i], _ = n.send(ctx, origin, request{method: "GET", path: "/v1/cluster", isDirect: true}, false, timeout)
		}(i, origin)
	}
	all.Wait()
	first, count := -1, 0
	for i, view := range views {
		if view.ClusterID == "" {
			continue
		}
		if count++; first < 0 {
			first = i
		} else if view.ClusterID != views[first].ClusterID {
			both := given[first] + " in " + views[first].ClusterID + " and " + given[i] + " in " + view.ClusterID
			mismatch := &Error{Code: "two-clusters", Detail: "the endpoints belong to two clusters, " + both + ": list the nodes of only one"}
			n.mismatch.Store(mismatch)
			return true, mismatch
		}
	}
	if count == 0 {
		return false, nil
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.isChecked = count == len(given)
	n.adoptMembers(views[first].Members)
	if n.leader == "" { // Do not start with an endpoint that has just failed to respond.
		n.leader, n.term = given[first], views[first].Term
	}
	return true, nil
}

// discover refreshes the members' addresses until ctx ends. After a failure, the known ones stay in use.
func (n *nodes) discover(ctx context.Context) {
	for pause := time.Duration(0); sleepUnless(ctx, pause, n.rediscover); {
		pause = 5 * time.Second
		if cluster, err := n.request(ctx, request{method: "GET", path: "/v1/cluster", timeout: 2 * time.Second, isDirect: true}); err == nil {
			n.mutex.Lock()
			n.adoptMembers(cluster.Members)
			n.mutex.Unlock()
			n.configurationIndex.Store(cluster.Configuration.Index)
			pause = time.Minute
		}
	}
}

// adoptMembers ignores addresses without TLS if all given ones have it. The caller holds the mutex.
func (n *nodes) adoptMembers(members []memberView) {
	if len(members) == 0 {
		return
	}
	allowsPlain := slices.ContainsFunc(n.given, func(origin string) bool { return !isTLS(origin) })
	known := slices.Clone(n.given)
	for _, member := range members {
		if origin := member.origin(); origin != "" && !slices.Contains(known, origin) && (allowsPlain || isTLS(origin)) {
			known = append(known, origin)
		}
	}
	n.known, n.members = known, members
}

func isTLS(origin string) bool { return strings.HasPrefix(origin, "https:") }
