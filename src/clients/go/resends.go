package holdfast

// Which overdue requests are resent while their first try stays open. The cases are in test/conformance/rules/resends.json.

import (
	"regexp"
	"strings"
	"time"
)

const (
	// resendAfter is how long a short try may take if the cluster was quiet before.
	resendAfter = 500 * time.Millisecond
	// openTriesMax limits a request's tries in flight. Two of five nodes may hang.
	openTriesMax = 3
)

var (
	singleRead   = regexp.MustCompile(`^/v1/(cluster$|(claims|sessions|locks|semaphores)/)`) // Lists can be slow at a healthy node.
	acquireRoute = regexp.MustCompile(`^/v1/(claims|(locks|semaphores)/.+:acquire)$`)
	claimRoute   = regexp.MustCompile(`^/v1/claims/([^:]+)(:(note|start-attempt|report|sign))?$`)
	sessionRoute = regexp.MustCompile(`^/v1/sessions/([^:]+)(:keepalive)?$`)
	numberedID   = regexp.MustCompile(`^[0-9a-f]{16}_\d+$`)
)

// mayResend reports whether the request is short, and does no harm by arriving after its duplicate. The cluster rejects a numbered claim
// forever once it has ended. Any other claim's ID, and a named holder's session, can be used again.
func (r request) mayResend() bool {
	route, _, _ := strings.Cut(r.path, "?")
	if r.held > 0 || r.method == "GET" {
		return r.held == 0 && singleRead.MatchString(route)
	}
	if claim := claimRoute.FindStringSubmatch(route); claim != nil {
		return numberedID.MatchString(claim[1])
	}
	if claim, _ := r.body["claimId"].(string); acquireRoute.MatchString(route) {
		return numberedID.MatchString(claim)
	}
	if session := sessionRoute.FindStringSubmatch(route); session != nil {
		return !strings.HasPrefix(session[1], "as.")
	}
	session, _ := r.body["sessionId"].(string)
	return route == "/v1/sessions" && session != "" && !strings.HasPrefix(session, "as.")
}
