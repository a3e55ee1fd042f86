package holdfast

import (
	"context"
	"hash/maphash"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// devEndpoints are the nodes that `holdfast dev` starts.
var devEndpoints = []string{"http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402"}

// nodes tracks the cluster's members and chooses the node for each attempt.
type nodes struct {
	lastFailure atomic.Pointer[error] // Of any attempt, for a call that gives up while the session is opening.

	transport
	hasNewNode          atomic.Bool  // A node has sent Holdfast-Cluster, and so is not older than 0.5.0.
	configurationIndex  atomic.Int64 // Of the last discovery.
	rediscover          chan struct{}
	timeout             time.Duration
	hasTimeout          bool          // The caller set Options.Timeout, perhaps because the nodes start together with the application.
	slots, releaseSlots chan struct{} // One element per short request in flight. Releases must not queue behind acquires.

	mutex        sync.Mutex
	given        []string
	plain        []string // What replaces given if the cluster has no TLS. Nil if the client must not fall back.
	known        []string // The given and the discovered addresses. Replaced, never modified.
	members      []memberView
	leader       string // The node to try first, as of term. Empty after it has failed.
	term         int64
	routes       map[string]*route
	detour       *detour
	hasResponded bool
	servedAt     time.Time // When a short request last completed.
	slow         map[*slowAttempt]struct{}
	stopWatch    context.CancelFunc // Set while slow is not empty, or the watch lingers.
	lastSlow     *slowAttempt       // Set while the watch lingers.
	keepAliveRoutes

	cluster  *identity
	firstIDs map[string]string // The cluster ID that each given endpoint reported first.
	mismatch error             // Set while the endpoints are known to belong to two clusters.
	surveys  int               // In flight.

	background     context.Context // Of probes and surveys.
	stopBackground context.CancelFunc
}

func newNodes(options Options) (*nodes, error) {
	n := &nodes{
		timeout: options.Timeout, hasTimeout: options.Timeout != 0, rediscover: make(chan struct{}, 1),
		slots: make(chan struct{}, callsMax), releaseSlots: make(chan struct{}, callsMax),
		routes: map[string]*route{}, slow: map[*slowAttempt]struct{}{}, cluster: newIdentity(""), firstIDs: map[string]string{},
	}
	n.background, n.stopBackground = context.WithCancel(context.Background())
	n.order = maphash.MakeSeed()
	if !n.hasTimeout {
		n.timeout = defaultTimeout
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
			address, err := endpointOf(each)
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
	if len(n.given) == 0 {
		n.given = slices.Clone(devEndpoints)
	}
	n.known = n.given
	return n, nil
}

func (n *nodes) areDevEndpoints() bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return !slices.ContainsFunc(n.given, func(address string) bool { return !slices.Contains(devEndpoints, address) })
}

// disconnect ends the probes and closes the idle connections. Later requests still work.
func (n *nodes) disconnect() {
	n.mutex.Lock()
	n.stopLingering()
	n.stopBackground()
	n.background, n.stopBackground = context.WithCancel(context.Background())
	n.mutex.Unlock()
	n.closeIdleConnections()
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

// followConfiguration triggers discovery unless the known members are those of this configuration.
func (n *nodes) followConfiguration(index int64) {
	if n.configurationIndex.Load() != index {
		signal(n.rediscover)
	}
}

// pick returns the leader if it is known, and otherwise the next candidate that the request has not tried.
func (n *nodes) pick(tried map[string]bool) string {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader != "" {
		return n.leader
	}
	candidates := n.candidates()
	i := slices.IndexFunc(candidates, func(address string) bool { return !tried[address] })
	if i < 0 {
		clear(tried)
		i = 0
	}
	tried[candidates[i]] = true
	return candidates[i]
}

// recordResponse notes a redirect or a final response, and that leader, if not empty, is the node to use as of the term.
func (n *nodes) recordResponse(origin, leader string, term int64) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.hasResponded = true; isTLS(origin) {
		n.plain = nil
	}
	if leader != "" {
		n.leader, n.term = leader, term
	}
	n.probeUnusable(probeInterval)
}

func (n *nodes) recordFailure(origin string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader == origin {
		n.leader = ""
	}
	n.probeUnusable(retryPause)
}

var discoveryRequest = request{method: "GET", path: "/v1/cluster", timeout: 2 * time.Second, isDirect: true, isDiscovery: true}

// discover refreshes the members' addresses until ctx ends. After a failure, the known ones stay in use.
func (n *nodes) discover(ctx context.Context) {
	for pause := time.Duration(0); sleepUnless(ctx, pause, n.rediscover); {
		pause = 5 * time.Second
		if cluster, err := n.request(ctx, discoveryRequest); err == nil {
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
	n.probeUnusable(probeInterval)
}

func isTLS(origin string) bool { return strings.HasPrefix(origin, "https:") }
