package holdfast

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAloneClassifiesResponses(t *testing.T) {
	for name, row := range map[string]struct {
		response   response
		hasPrefix  bool
		verdict    verdict
		needsToken bool
	}{
		"a grant":                   {response{status: 200, node: "n1", cluster: "ours"}, false, final, false},
		"a grant by 0.4.0":          {response{status: 200, node: "n1"}, false, final, false},
		"a proxy's 200":             {response{status: 200}, false, notNode, false},
		"a proxy's 307":             {response{status: 307}, false, notNode, false},
		"a proxy's 401":             {response{status: 401}, false, notNode, true},
		"a proxy's JSON 404":        {response{status: 404, Code: "not-found"}, true, notNode, false},
		"a node's 401":              {response{status: 401, node: "n1", Code: "unauthenticated"}, false, final, true},
		"a redirect":                {response{status: 307, node: "n1", cluster: "ours"}, false, redirected, false},
		"another cluster's 307":     {response{status: 307, node: "n1", cluster: "theirs"}, false, otherCluster, false},
		"another 0.4.0 cluster":     {response{status: 200, node: "n1", clusterView: clusterView{ClusterID: "theirs"}}, false, otherCluster, false},
		"a request for the old one": {response{status: 421, node: "n1", cluster: "ours", Code: "wrong-cluster"}, false, otherCluster, false},
		"no leader":                 {response{status: 503, node: "n1", Code: "no-leader"}, false, retryable, false},
		"no route under a prefix":   {response{status: 404, node: "n1", Code: "not-found"}, true, noRoute, false},
		"no session under a prefix": {response{status: 404, node: "n1", Code: "not-found", Missing: "session"}, true, final, false},
	} {
		if verdict, needsToken := classify(row.response, "ours", row.hasPrefix); verdict != row.verdict || needsToken != row.needsToken {
			t.Errorf("%s: %d, %t", name, verdict, needsToken)
		}
	}
}

func TestAloneReleasesWhileAcquiresUseEverySlot(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{Timeout: 5 * time.Second})
	lock := mustLock(t, client, t.Name())
	for i := 0; i < callsMax; i++ {
		client.nodes.slots <- struct{}{}
	}
	if err := lock.Unlock(); err != nil {
		t.Error(err)
	}
}

func TestAloneFollowsAGatewaysRedirect(t *testing.T) {
	t.Parallel()
	node := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) { leader.ServeHTTP(w, r) })
	gateway := httptest.NewServer(http.RedirectHandler(node.URL, http.StatusTemporaryRedirect))
	t.Cleanup(gateway.Close)
	check(t, mustLock(t, newClient(t, Options{Endpoints: []string{gateway.URL}}), "redirected").Unlock())
}

func TestAloneIgnoresAStrayPathAtAGateway(t *testing.T) {
	t.Parallel()
	gateway := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		if strings.HasPrefix(r.URL.Path, "/v1/") {
			leader.ServeHTTP(w, r)
		} else {
			http.NotFound(w, r)
		}
	})
	check(t, mustLock(t, newClient(t, Options{Endpoints: []string{gateway.URL + "/stray"}}), "stray").Unlock())
}
