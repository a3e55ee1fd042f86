package holdfast

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// mockNode renews every session. While isSilent is set, it leaves new requests without a response.
type mockNode struct {
	*httptest.Server
	size, term, accepted, closed, renewals atomic.Int32
	isSilent, isLeader                     atomic.Bool
}

func mockNodes(t *testing.T, count int) (*nodes, []*mockNode) {
	var mocks []*mockNode
	var endpoints []string
	for i := 0; i < count; i++ {
		m := &mockNode{}
		m.size.Store(3)
		m.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if io.Copy(io.Discard, r.Body); r.Header.Get("Holdfast-Pass-On") != "" {
				m.renewals.Add(1)
			}
			if m.isSilent.Load() {
				<-r.Context().Done()
			}
			w.Header().Set("Holdfast-Node", r.Host)
			w.Header().Set("Holdfast-Term", fmt.Sprint(m.term.Load()))
			if m.isLeader.Load() {
				w.Header().Set("Holdfast-Revision", "1")
			}
			fmt.Fprintf(w, `{"keepAliveNodes":%d}`, m.size.Load())
		}))
		m.Config.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				m.accepted.Add(1)
			} else if state == http.StateClosed {
				m.closed.Add(1)
			}
		}
		m.Start()
		t.Cleanup(m.Close)
		mocks, endpoints = append(mocks, m), append(endpoints, m.URL)
	}
	n, err := newNodes(Options{Endpoints: endpoints})
	check(t, err)
	return n, mocks
}

func renewalOf(n *nodes) request {
	return request{method: "POST", path: "/v1/sessions/s:keepalive", timeout: time.Minute, isRenewal: true, cluster: n.currentCluster()}
}

func renewTimes(t *testing.T, n *nodes, count int) {
	for i := 0; i < count; i++ {
		_, err := n.keepAlive(background, background, renewalOf(n), func(string, error) {})
		check(t, err)
		until(func() bool {
			n.mutex.Lock()
			defer n.mutex.Unlock()
			return !n.isGrowing
		})
	}
}

func TestAloneRenewsThroughAFailoverWithoutANewConnection(t *testing.T) {
	t.Parallel()
	n, mocks := mockNodes(t, 3)
	renewTimes(t, n, 4)
	mocks[0].Close()
	renewTimes(t, n, 4)
	for i, m := range mocks {
		if m.accepted.Load() != 1 || m.renewals.Load() == 0 {
			t.Errorf("node %d: %d connections, %d renewals", i, m.accepted.Load(), m.renewals.Load())
		}
		m.size.Store(1)
	}
	renewTimes(t, n, 1)
	until(func() bool { return mocks[1].closed.Load()+mocks[2].closed.Load() == 1 })
}

func TestAloneLeavesALeaderOnlyWhenAKeepAliveShowsALaterTerm(t *testing.T) {
	t.Parallel()
	n, mocks := mockNodes(t, 3)
	expect := func(node *mockNode) {
		t.Helper()
		if renewTimes(t, n, 3); n.pick(nil) != node.URL {
			t.Errorf("requests go to %s, not to %s", n.pick(nil), node.URL)
		}
	}
	n.leader = mocks[0].URL
	mocks[2].isLeader.Store(true)
	expect(mocks[0])
	mocks[1].term.Store(1)
	expect(mocks[1])
	mocks[2].term.Store(1)
	expect(mocks[2])
}

func TestAloneSharesOneFailoverPollBetweenConsecutiveSlowAttempts(t *testing.T) {
	t.Parallel()
	n, mocks := mockNodes(t, 2)
	n.term, n.members = 1, []memberView{{ID: "n1"}}
	mocks[0].isSilent.Store(true)
	mocks[1].isSilent.Store(true)
	attempt := func(at, polled *mockNode) {
		slow := &slowAttempt{origin: at.URL, term: 1}
		n.addSlow(slow)
		until(func() bool { return polled.accepted.Load() > 0 })
		time.Sleep(20 * time.Millisecond) // A needless poll has time to connect.
		n.removeSlow(slow, true)
	}
	for i := 0; i < 5; i++ {
		attempt(mocks[0], mocks[1])
	}
	if count := mocks[1].accepted.Load(); count != 1 {
		t.Errorf("the polls opened %d connections", count)
	}
	attempt(mocks[1], mocks[0]) // A node cannot report its own death.
	until(func() bool { return mocks[0].closed.Load() > 0 && mocks[1].closed.Load() > 0 })
}

func TestAloneKeepsThreeCopiesUntilTheSessionEnds(t *testing.T) {
	t.Parallel()
	n, mocks := mockNodes(t, 1)
	mocks[0].isSilent.Store(true)
	session, end := context.WithCancel(background)
	k := &keepAliveCall{nodes: n, request: renewalOf(n), session: session, end: time.Now().Add(time.Hour), started: map[string]int{}}
	for i, begun := int32(1), time.Now(); i <= 5; i++ {
		n.mutex.Lock()
		for _, c := range k.copies { // Makes every try old enough to be replaced.
			c.since = begun
		}
		n.mutex.Unlock()
		k.hedge(time.Hour)
		until(func() bool { return mocks[0].renewals.Load() == i })
	}
	until(func() bool { return mocks[0].closed.Load() == 2 })
	end()
	until(func() bool { return mocks[0].closed.Load() == 5 })
}

// Not parallel, because the other tests can use up its short deadline.
func TestAloneClosesANodesIdleConnectionsAfterATimeout(t *testing.T) {
	n, mocks := mockNodes(t, 2)
	renewTimes(t, n, 1)
	mocks[0].isSilent.Store(true)
	_, err := n.exchange(background, mocks[0].URL, request{method: "GET", path: "/"}, 50*time.Millisecond)
	until(func() bool { return mocks[0].closed.Load() == mocks[0].accepted.Load() })
	if !errors.Is(err, context.DeadlineExceeded) || mocks[1].closed.Load() != 0 {
		t.Error(err, mocks[1].closed.Load())
	}
}

// stallingNode returns the client side of a node that never completes a TLS handshake.
func stallingNode(t *testing.T) (*nodes, string, net.Listener) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	address := "https://" + listener.Addr().String()
	n, err := newNodes(Options{Endpoints: []string{address}})
	check(t, err)
	return n, address, listener
}

func TestAloneReplacesAStalledHandshakeWithThatOfAWaitingRequest(t *testing.T) {
	t.Parallel()
	n, address, listener := stallingNode(t)
	ctx, abandon := context.WithCancel(background)
	results := make(chan error, 2)
	connect := func(r request, timeout time.Duration) net.Conn {
		go func() {
			_, err := n.exchange(ctx, address, r, timeout)
			results <- err
		}()
		conn, err := listener.Accept()
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	connect(probeRequest, time.Minute)
	second := connect(probeRequest, time.Minute)
	if err := <-results; !errors.Is(err, errHandshakeStalled) {
		t.Error(err)
	}
	abandon()
	second.SetDeadline(time.Now().Add(handshakeTimeout / 2))
	if _, err := io.Copy(io.Discard, second); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the abandoned handshake is still in flight")
	}
}

func TestAloneServesABurstOverTLS(t *testing.T) {
	useTLS(t)
	client, results := newClient(t, Options{}), make(chan error)
	for i := 0; i < 60; i++ {
		go func(name string) {
			results <- client.WithLock(background, name, func(context.Context, *Lock) error { return nil })
		}(fmt.Sprint("app/burst/", i%20))
	}
	for i := 0; i < 60; i++ {
		check(t, <-results)
	}
}

func TestAloneExplainsALapseToTheWork(t *testing.T) {
	t.Parallel()
	var tries atomic.Int32
	server := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		if strings.HasSuffix(r.URL.Path, ":keepalive") {
			tries.Add(1)
			w.WriteHeader(http.StatusBadGateway)
		} else if r.URL.Path == "/v1/cluster" { // The client must not discover the node.
			w.WriteHeader(http.StatusBadGateway)
		} else {
			leader.ServeHTTP(w, r)
		}
	})
	client := newClient(t, Options{Endpoints: []string{server.URL}})
	lock := mustLock(t, client, "explained")
	ctx := lock.Context(background)
	lock.session.renewSoon()
	until(func() bool { return tries.Load() > 1 })
	client.clock.mutex.Lock()
	client.clock.missed += time.Minute
	client.clock.mutex.Unlock()
	<-ctx.Done()
	expected := `not renewed in time: last renewed \S+ s ago; tried ` + server.URL + ` \(.*502.*\); the client was stalled for \d\d\.\d s`
	if err := context.Cause(ctx); !errors.Is(err, ErrLost) || !regexp.MustCompile(expected).MatchString(err.Error()) {
		t.Error(err)
	}
}

func TestAloneStartsKeepAlivesBesideAStalledHandshake(t *testing.T) {
	t.Parallel()
	n, address, listener := stallingNode(t)
	ctx, abandon := context.WithCancel(background)
	requests, results := []request{probeRequest, renewalOf(n), renewalOf(n)}, make(chan error)
	for _, r := range requests {
		go func(r request) {
			_, err := n.exchange(ctx, address, r, time.Minute)
			results <- err
		}(r)
		conn, err := listener.Accept()
		check(t, err)
		defer conn.Close()
	}
	abandon()
	for range requests {
		if err := <-results; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}

func TestAloneDiscoversOverTheConnectionOfKeepAlives(t *testing.T) {
	t.Parallel()
	n, mocks := mockNodes(t, 1)
	renewTimes(t, n, 1)
	_, err := n.request(background, discoveryRequest)
	check(t, err)
	if count := mocks[0].accepted.Load(); count != 1 {
		t.Errorf("%d connections", count)
	}
}
