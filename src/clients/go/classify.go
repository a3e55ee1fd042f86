package holdfast

import (
	"net/http"
	"slices"
)

// verdict is what a response means for routing. Those from retryable on come from a node of this cluster.
type verdict int

const (
	noResponse   verdict = iota
	notNode              // A proxy's own response, or one to a wrong path. The request's outcome is unknown.
	otherCluster         // The request had no effect.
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
	case r.Code == "wrong-cluster" || clusterID != "" && r.cluster != "" && r.cluster != clusterID:
		return otherCluster, false
	case hasPrefix && (r.status == http.StatusNotFound && r.Missing == "" || r.status == http.StatusMethodNotAllowed):
		return notNode, false // Such a 404 must not pass for the end of a session.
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
