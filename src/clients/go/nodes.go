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

// devEndpoints are the nodes that `holdfast dev` starts.
var devEndpoints = []string{"http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402"}

// nodes sends requests to the cluster. docs/internals/connections.md describes how its parts fit together.
type nodes struct {
	lastFailure atomic.Pointer[error] // Of any attempt, for a call that gives up while the session is opening.

	transport
	hasNewNode atomic.Bool // A node has sent Holdfast-Cluster, and so is not older than 0.5.0.
	timeout    time.Duration
	hasTimeout bool // The caller set Options.Timeout, perhaps because the nodes start together with the application.
	places     places
	slots      map[lane]chan struct{}

	mutex              sync.Mutex
	given              []string
	plain              []string // What replaces given if the cluster has no TLS. Nil if the client must not fall back.
	table              addressTable
	respondedAt        time.Time // Of the first response.
	servedAt           time.Time // When a short request last completed.
	discoverAt         time.Time
	configurationIndex int64 // Of the known members.
	proxiedCalls       int   // In a row.

	cluster  *identity
	firstIDs map[string]string // The cluster ID that each given endpoint reported first.
	mismatch error             // Set while the endpoints are known to belong to two clusters.
	surveys  int               // In flight.

	background     context.Context // Of queries, failover polls and surveys.
	stopBackground context.CancelFunc
}

func newNodes(options Options) (*nodes, error) {
	n := &nodes{
		timeout: options.Timeout, hasTimeout: options.Timeout != 0,
		slots:   newSlots(),
		cluster: newIdentity(""), firstIDs: map[string]string{},
	}
	n.background, n.stopBackground = context.WithCancel(context.Background())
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
	n.resetAddresses()
	return n, nil
}

// resetAddresses leaves only the configured endpoints. The caller holds the mutex.
func (n *nodes) resetAddresses() {
	n.table, n.configurationIndex, n.discoverAt = addressTable{}, 0, time.Time{}
	for _, url := range n.given {
		n.table.at(url).isTrusted = true
	}
}

func (n *nodes) areDevEndpoints() bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return !slices.ContainsFunc(n.given, func(address string) bool { return !slices.Contains(devEndpoints, address) })
}

// disconnect ends the background requests and closes the idle connections. Later requests still work.
func (n *nodes) disconnect() {
	n.mutex.Lock()
	n.stopBackground()
	n.background, n.stopBackground = context.WithCancel(context.Background())
	n.mutex.Unlock()
	n.pool.CloseIdleConnections()
}

// fallBackToHTTP is called if an endpoint does not speak TLS, and returns true if those without a scheme now use HTTP. They get no token: a
// cluster without TLS ignores it, and an impostor must not receive it.
func (n *nodes) fallBackToHTTP() bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.plain != nil && !n.isAnonymous.Swap(true) {
		n.given = n.plain
		n.resetAddresses()
	}
	return n.plain != nil
}

func isTLS(origin string) bool { return strings.HasPrefix(origin, "https:") }
