package holdfast

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestAloneReleasesWhileAcquiresUseEverySlot(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{Timeout: 5 * time.Second})
	lock := mustLock(t, client, t.Name())
	for lane, slots := range client.nodes.slots {
		for lane.priority != reserved && len(slots) < cap(slots) {
			slots <- struct{}{}
		}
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
