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

// devEndpoints are the nodes that `holdfast dev` starts. They have no scheme, so that an access token is never sent in plaintext to whatever
// listens there.
var devEndpoints = []string{"127.0.0.1:7400", "127.0.0.1:7401", "127.0.0.1:7402"}

// nodes sends requests to the cluster. docs/internals/connections.md describes how its parts fit together.
type nodes struct {
	lastFailure atomic.Pointer[error] // Of any attempt, for a call that gives up while the session is opening.

	transport
	given     []string // The configured endpoints.
	timeout   time.Duration
	failsFast bool // It has the default endpoints and the default timeout.
	places    places
	slots     map[lane]chan struct{}

	mutex              sync.Mutex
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
		timeout: options.Timeout,
		slots:   newSlots(),
		cluster: newIdentity(""), firstIDs: map[string]string{},
	}
	n.background, n.stopBackground = context.WithCancel(context.Background())
	if n.timeout == 0 {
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
	var err error
	if n.given, err = endpointURLs(endpoints, isSecured); err != nil {
		return nil, err
	}
	n.failsFast = options.Timeout == 0 && areDefaultEndpoints(n.given)
	n.resetAddresses()
	return n, nil
}

// endpointURLs returns the distinct URLs of these endpoints, or else of the default ones. If isSecured, a missing scheme means HTTPS.
func endpointURLs(endpoints []string, isSecured bool) (urls []string, err error) {
	for _, each := range endpoints {
		if each = strings.TrimSpace(each); each == "" {
			continue
		}
		url, err := endpointOf(each)
		if err != nil {
			return nil, err
		}
		if isSecured && !strings.Contains(each, "://") {
			url = "https" + strings.TrimPrefix(url, "http")
		}
		if !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	if len(urls) == 0 {
		return endpointURLs(devEndpoints, isSecured)
	}
	return urls, nil
}

// resetAddresses leaves only the configured endpoints. The caller holds the mutex.
func (n *nodes) resetAddresses() {
	n.table, n.configurationIndex, n.discoverAt = addressTable{}, 0, time.Time{}
	for _, url := range n.given {
		n.table.at(url).isTrusted = true
	}
}

func areDefaultEndpoints(urls []string) bool {
	return len(urls) == len(devEndpoints) && areDevEndpoints(urls)
}

func areDevEndpoints(urls []string) bool {
	return !slices.ContainsFunc(urls, func(url string) bool {
		_, address, _ := strings.Cut(url, "://")
		return !slices.Contains(devEndpoints, address)
	})
}

// disconnect ends the background requests and closes the idle connections. Later requests still work.
func (n *nodes) disconnect() {
	n.mutex.Lock()
	n.stopBackground()
	n.background, n.stopBackground = context.WithCancel(context.Background())
	n.mutex.Unlock()
	n.pool.CloseIdleConnections()
}

func isTLS(origin string) bool { return strings.HasPrefix(origin, "https:") }
