package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"
)

// verdict is what a response means for routing. Those from retryable on come from a node of this cluster.
type verdict int

const (
	noResponse   verdict = iota
	notNode              // A proxy's own response, for example. The request's outcome is unknown.
	otherCluster         // The request had no effect.
	noRoute              // The node does not serve the endpoint's path prefix.
	redirected
	retryable
	final
)

// classify is the only function that interprets a response for routing. clusterID is empty while it is unknown.
func classify(r response, clusterID string, hasPrefix bool) (v verdict, needsToken bool) {
	needsToken = r.status == http.StatusUnauthorized // Also from an authenticating proxy.
	switch {
	case r.node == "" && r.status == http.StatusTemporaryRedirect && r.location != "": // A gateway's, such as from http to https.
		return redirected, false
	case r.node == "":
		return notNode, needsToken
	case r.Code == "wrong-cluster" || clusterID != "" && r.reportedCluster() != "" && r.reportedCluster() != clusterID:
		return otherCluster, false
	case hasPrefix && (r.status == http.StatusNotFound && r.Missing == "" || r.status == http.StatusMethodNotAllowed):
		return noRoute, false
	case r.status == http.StatusTemporaryRedirect:
		return redirected, false
	case r.status >= 300 && (r.Code == "" || r.Code == "tls-required" || isTransientStatus(r.status)):
		return retryable, false
	}
	return final, needsToken
}

// isPermanent reports whether a classified response suggests a misconfigured endpoint, at which every retry would fail in the same way.
func (r response) isPermanent() bool {
	return r.verdict == notNode && !isTransientStatus(r.status) || r.Code == "tls-required"
}

func isTransientStatus(status int) bool { return slices.Contains([]int{408, 502, 503, 504}, status) }

// exchange sends the request to one address, classifies the response, and records what it shows about the address. It returns an error,
// and no body, unless a node of this cluster responded or a gateway redirected.
func (n *nodes) exchange(ctx context.Context, address string, r request, timeout time.Duration) (response, error) {
	n.mutex.Lock()
	base, cluster := address, n.cluster
	if n.routeTo(address).ignoresPrefix {
		base, _ = addressOf(address)
	}
	if r.cluster != nil {
		cluster = r.cluster
	}
	clusterID := cluster.id
	n.mutex.Unlock()

	result, err := n.sendAuthenticated(r, func(token string) (response, error) { return n.send(ctx, base, r, clusterID, token, timeout) })
	if err != nil && ctx.Err() != nil {
		return response{}, err
	}
	if result, err = n.record(address, hasPrefix(base), r, result, err); result.verdict == noRoute {
		return n.exchange(ctx, address, r, timeout)
	}
	return result, err
}

func (n *nodes) record(address string, hasPrefix bool, r request, result response, err error) (response, error) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	route := n.routeTo(address)
	if err == nil {
		result.verdict, result.needsToken = classify(result, n.cluster.id, hasPrefix)
	}
	if result.verdict == notNode && hasPrefix && !route.hasWorkingPrefix && !result.needsToken && !isTransientStatus(result.status) {
		result.verdict = noRoute // The path may be a stray one, at a gateway that routes only /v1/.
	}
	switch result.verdict {
	case noResponse:
		var failure net.Error
		why, _ := explain(address, err)
		n.markFailed(address, why, errors.As(err, &failure) && failure.Timeout())
		return response{}, err
	case noRoute:
		route.ignoresPrefix = true
		return response{verdict: noRoute}, nil
	case notNode:
		route.ignoresPrefix = false // A gateway may have been reconfigured.
		err = fmt.Errorf("%s responded with %d, but is not a Holdfast node", address, result.status)
		n.markFailed(address, err, false)
		return response{verdict: notNode, status: result.status, needsToken: result.needsToken, token: result.token}, err
	case otherCluster:
		err = fmt.Errorf("%s belongs to another cluster", address)
		n.markFailed(address, err, false)
		if route.respondedAt = (time.Time{}); slices.Contains(n.given, address) {
			n.maybeSurvey()
		}
		return response{verdict: otherCluster, cluster: result.reportedCluster()}, err
	}
	if n.cluster.id == "" {
		n.cluster.id = result.cluster
	}
	if result.cluster != "" {
		n.hasNewNode.Store(true)
	}
	route.hasWorkingPrefix = route.hasWorkingPrefix || hasPrefix && result.node != ""
	if r.isDirect { // A follower may proxy any other request.
		route.nodeID = result.node
	}
	n.markReachable(address, result.term)
	return result, nil
}
