package holdfast

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

var background = context.Background()

func newClient(t *testing.T, options Options) *Client {
	t.Helper()
	client, err := New(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func mustLock(t *testing.T, client *Client, name string, options ...LockOption) *Lock {
	t.Helper()
	lock, err := client.Lock(background, name, options...)
	if err != nil {
		t.Fatal(err)
	}
	return lock
}

// until looks again and again. What never comes ends with the time limit of all tests.
func until(isTrue func() bool) {
	for !isTrue() {
		time.Sleep(10 * time.Millisecond)
	}
}

type lockView struct {
	State       string
	QueueLength int
	Holders     []struct{ ClaimID, SessionRef string }
}

func look(t *testing.T, name string) (view lockView) {
	t.Helper()
	node, _, _ := strings.Cut(os.Getenv("HOLDFAST_ENDPOINTS"), ",")
	response, err := http.Get(node + "/v1/locks/" + name)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&view); err != nil {
		t.Fatal(err)
	}
	return view
}

// operate sends a request of an operator.
func operate(t *testing.T, client *Client, path string, body map[string]any) {
	t.Helper()
	if _, err := client.nodes.request(background, request{method: "POST", path: path, body: body}); err != nil {
		t.Fatal(err)
	}
}

func TestAloneWaits(t *testing.T) {
	t.Parallel()
	first, second := newClient(t, Options{Label: "first"}), newClient(t, Options{})
	held := mustLock(t, first, "waits")

	_, err := second.TryLock(background, "waits")
	var refusal *Error
	if !errors.Is(err, ErrLocked) || !errors.As(err, &refusal) || refusal.Holder != "first" {
		t.Fatalf("refused with %v", err)
	}
	if text := err.Error(); text != "waits was not acquired: first has it" {
		t.Error(text)
	}

	ctx, cancel := context.WithCancel(background)
	result := make(chan error)
	go func() {
		_, err := second.Lock(ctx, "waits")
		result <- err
	}()
	until(func() bool { return look(t, "waits").QueueLength == 1 })
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled with %v", err)
	}
	until(func() bool { return look(t, "waits").QueueLength == 0 })

	go func() {
		next, err := second.Lock(background, "waits")
		if err == nil && next.Fence() <= held.Fence() {
			err = errors.New("the fence did not rise")
		}
		result <- err
	}()
	until(func() bool { return look(t, "waits").QueueLength == 1 })
	if err := held.Unlock(); err != nil {
		t.Error(err)
	}
	if err := <-result; err != nil {
		t.Error(err)
	}
	if err := held.Unlock(); err != nil {
		t.Errorf("the second Unlock: %v", err)
	}
	if err := held.Err(); err == nil || errors.Is(err, ErrLost) {
		t.Errorf("after Unlock: %v", err)
	}
}

func TestAloneSaysForWhomItWaited(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(background)
	server := httptest.NewServer(asNode(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "GET" && strings.HasSuffix(r.URL.Path, "/claims") {
			cancel()
			<-r.Context().Done()
		}
		fmt.Fprint(w, `{"leaseMs":9000,"renewAfterMs":9000,"state":"waiting","blockedBy":[{"label":"first"}]}`)
	}))
	t.Cleanup(server.Close)
	_, err := newClient(t, Options{Endpoints: []string{server.URL}}).Lock(ctx, "waits")
	var refusal *Error
	if !errors.Is(err, context.Canceled) || !errors.Is(err, ErrLocked) || !errors.As(err, &refusal) || refusal.Holder != "first" {
		t.Error(err)
	}
}

func TestAloneShares(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	one, two := mustLock(t, client, "shared", Shared()), mustLock(t, client, "shared", Shared())
	if _, err := client.TryLock(background, "shared"); !errors.Is(err, ErrLocked) {
		t.Error(err)
	}
	one.Unlock()
	two.Unlock()
	mustLock(t, client, "shared")

	permits := mustLock(t, client, "pool", Permits(2, 3))
	mustLock(t, client, "pool", Permits(1, 0))
	if _, err := client.TryLock(background, "pool", Permits(1, 0)); !errors.Is(err, ErrLocked) {
		t.Error(err)
	}
	permits.Unlock()
	mustLock(t, client, "pool", Permits(2, 0))

	mustLock(t, client, "cron", MinHold(time.Hour)).Unlock()
	if _, err := client.TryLock(background, "cron"); !errors.Is(err, ErrLocked) {
		t.Error(err)
	}
}

func TestAloneGoesOnWhereTheLastOneStopped(t *testing.T) {
	t.Parallel()
	one, two := newClient(t, Options{}), newClient(t, Options{})
	first := mustLock(t, one, "import")
	if first.Note() != "" {
		t.Error(first.Note())
	}
	result := make(chan error)
	for i := 0; i < 5; i++ {
		go func(i int) { result <- first.Write(fmt.Sprint("row ", i)) }(i)
	}
	for i := 0; i < 5; i++ {
		if err := <-result; err != nil {
			t.Error(err)
		}
	}
	operate(t, one, "/v1/claims/"+first.claim+":revoke", map[string]any{"inMs": 60_000, "reason": "the claim changes"})
	if err := first.Write("row 9"); err != nil || first.Note() != "row 9" {
		t.Error(err, first.Note())
	}
	var refusal *Error
	if err := first.Write(strings.Repeat("x", 5_000)); !errors.As(err, &refusal) || refusal.Code != "invalid" {
		t.Error(err)
	}
	first.Unlock()
	if err := first.Write("late"); err == nil || errors.Is(err, ErrLost) {
		t.Error(err)
	}

	second := mustLock(t, two, "import")
	if second.Note() != "row 9" {
		t.Error(second.Note())
	}
	// Its client does not know that the hold is over.
	if _, err := two.nodes.request(background, request{method: "DELETE", path: "/v1/claims/" + second.claim, session: second.session.id}); err != nil {
		t.Fatal(err)
	}
	if err := second.Write("late"); !errors.Is(err, ErrLost) || second.Err() == nil {
		t.Error(err)
	}
	shared := mustLock(t, one, "import", Shared())
	if err := shared.Write("x"); shared.Note() != "row 9" || !errors.As(err, &refusal) || refusal.Code != "invalid" {
		t.Error(shared.Note(), err)
	}
}

// A context may end at any moment of a call, also when the grant has just come.
func TestAloneRejectsInvalidUTF8(t *testing.T) {
	t.Parallel()
	const latin1 = "caf\xe9"
	client := newClient(t, Options{})
	lock := mustLock(t, client, "utf8")

	_, nameErr := client.TryLock(background, latin1)
	_, labelErr := New(Options{Label: latin1})
	noteErr := lock.Write(latin1)

	for what, err := range map[string]error{"name": nameErr, "label": labelErr, "note": noteErr} {
		var rejection *Error
		if !errors.As(err, &rejection) || rejection.Code != "invalid" {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := lock.Write("caf\uFFFD"); err != nil {
		t.Errorf("a literal replacement character: %v", err)
	}
}

// asNode marks a mock's responses as those of a node.
func asNode(handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Holdfast-Node", "n1")
		handle(w, r)
	}
}

// between starts a server between clients and the leader. handle gets each request, and may pass it on.
func between(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, leader http.Handler)) *httptest.Server {
	t.Helper()
	client := newClient(t, Options{})
	mustLock(t, client, t.Name()) // Now the client knows who leads.
	target, _ := url.Parse(client.nodes.given[0])
	leader := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, leader) }))
	t.Cleanup(server.Close)
	return server
}

func TestAloneOpensAnotherSessionWhenTheFirstWasOverUnheard(t *testing.T) {
	t.Parallel()
	operator := newClient(t, Options{})
	var count atomic.Int32
	server := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		if r.URL.Path != "/v1/sessions" || count.Add(1) > 1 {
			leader.ServeHTTP(w, r)
			return
		}
		recorder := httptest.NewRecorder()
		leader.ServeHTTP(recorder, r)
		var opened struct{ SessionID string }
		json.NewDecoder(recorder.Body).Decode(&opened)
		operator.nodes.request(background, request{method: "DELETE", path: "/v1/sessions/" + opened.SessionID})
		panic(http.ErrAbortHandler)
	})
	mustLock(t, newClient(t, Options{Endpoints: []string{server.URL}}), "late session")
	if count.Load() < 3 {
		t.Errorf("%d sessions were opened", count.Load())
	}
}

func TestAloneSaysThatNobodyHeardOfAnUnlock(t *testing.T) {
	t.Parallel()
	var lock *Lock
	server := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		if r.Method != "DELETE" {
			leader.ServeHTTP(w, r)
			return
		}
		lock.session.end(&lapseError{})
		<-r.Context().Done()
	})
	lock = mustLock(t, newClient(t, Options{Endpoints: []string{server.URL}}), "unheard")
	if err := lock.Unlock(); !errors.Is(err, ErrUnavailable) {
		t.Error(err)
	}
}

// The test triggers the renewals and moves the clock, so that no deadline passes by itself.
func TestAloneToldOfEveryLoss(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{TTL: time.Hour, Timeout: time.Hour})
	suspend := func(duration time.Duration) {
		client.clock.mutex.Lock()
		defer client.clock.mutex.Unlock()
		client.clock.ahead -= duration
	}
	for i, each := range []struct {
		lose func(*Lock)
		why  string
	}{
		{func(l *Lock) {
			operate(t, client, "/v1/claims/"+l.claim+":revoke", map[string]any{"inMs": 600_000, "reason": "hotfix"})
			l.session.renewSoon()
			until(func() bool { _, isPending := l.Revocation(); return isPending })
			suspend(15 * time.Minute)
		}, "lock lost: doomed/0: an operator revoked it (hotfix)"},
		{func(l *Lock) {
			operate(t, client, "/v1/claims/"+l.claim+":revoke", map[string]any{"inMs": 0, "reason": "hotfix"})
		}, "lock lost: doomed/1: an operator revoked it (hotfix)"},
		{func(l *Lock) {
			ref := look(t, "doomed/2").Holders[0].SessionRef
			operate(t, client, "/v1/sessions/"+ref+":kill", map[string]any{"reason": "stuck", "holderIsGone": true})
		}, "killed"},
		{func(l *Lock) {
			suspend(2 * time.Hour)
			if l.Err() == nil {
				t.Error("Err does not look at the clock")
			}
		}, "not renewed in time"},
	} {
		lock := mustLock(t, client, fmt.Sprint("doomed/", i))
		ctx := lock.Context(background)
		each.lose(lock)
		lock.session.renewSoon()
		<-ctx.Done()
		if cause := context.Cause(ctx); !errors.Is(cause, ErrLost) || !strings.Contains(cause.Error(), each.why) {
			t.Errorf("%s: told %v", each.why, cause)
		}
		if err := lock.Unlock(); !errors.Is(err, ErrLost) {
			t.Errorf("%s: Unlock returned %v", each.why, err)
		}
	}
	mustLock(t, client, "after all")
}

func TestAloneContextEndsWithEither(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	wait, cancel := context.WithCancel(background)
	lock, err := client.Lock(wait, "either")
	if err != nil {
		t.Fatal(err)
	}
	cancel() // The end of the wait is not the end of the lock.
	work, stop := context.WithCancel(background)
	one, two := lock.Context(work), lock.Context(background)
	stop()
	<-one.Done()
	if lock.Err() != nil || two.Err() != nil {
		t.Error("the lock ended with a context of its work")
	}
	lock.Unlock()
	if <-two.Done(); lock.Context(background).Err() == nil {
		t.Error("a context after Unlock")
	}
}

// Not parallel, because it changes a setting.
func TestAloneWaitsLongerThanTheClusterLets(t *testing.T) {
	holder, client := newClient(t, Options{}), newClient(t, Options{})
	held := mustLock(t, holder, "long")
	setting := func(most int) {
		_, err := client.nodes.request(background, request{method: "PUT", path: "/v1/cluster/settings", body: map[string]any{"waitMsMax": most}})
		if err != nil {
			t.Fatal(err)
		}
	}
	setting(200)
	defer setting(24 * 60 * 60 * 1000)
	result := make(chan error)
	go func() {
		_, err := client.Lock(background, "long")
		result <- err
	}()
	select {
	case err := <-result:
		t.Fatal(err)
	case <-time.After(500 * time.Millisecond):
	}
	held.Unlock()
	if err := <-result; err != nil {
		t.Error(err)
	}
}

// Not parallel, because it looks at all goroutines.
func TestAloneCloseLeavesNothing(t *testing.T) {
	holder, client := newClient(t, Options{}), newClient(t, Options{})
	mustLock(t, holder, "closing")
	kept := mustLock(t, client, "closed with its client")
	result := make(chan error)
	go func() {
		_, err := client.Lock(background, "closing")
		result <- err
	}()
	until(func() bool { return look(t, "closing").QueueLength == 1 })
	if err := client.Close(); err != nil {
		t.Error(err)
	}
	if err := <-result; !errors.Is(err, ErrClosed) {
		t.Errorf("the call that waited: %v", err)
	}
	if _, err := client.TryLock(background, "another"); !errors.Is(err, ErrClosed) {
		t.Errorf("a call after Close: %v", err)
	}
	if err := kept.Unlock(); !errors.Is(err, ErrClosed) {
		t.Errorf("Unlock after Close: %v", err)
	}
	if err := kept.Err(); !errors.Is(err, ErrLost) {
		t.Errorf("Err after Close: %v", err)
	}
	if view := look(t, "closed%20with%20its%20client"); view.State != "free" {
		t.Error(view.State)
	}
	if err := client.Close(); err != nil {
		t.Errorf("the second Close: %v", err)
	}
	holder.Close()
	stacks := make([]byte, 1<<20)
	if text := string(stacks[:runtime.Stack(stacks, true)]); strings.Contains(text, "holdfast.(*session)") {
		t.Error(text)
	}
}

func TestAloneLeaseCountsFromTheRequest(t *testing.T) {
	t.Parallel()
	const late = 300 * time.Millisecond
	server := httptest.NewServer(asNode(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(late)
		fmt.Fprint(w, `{"leaseMs":60000,"renewAfterMs":60000}`)
	}))
	t.Cleanup(server.Close)
	client := newClient(t, Options{Endpoints: []string{server.URL}})
	s, err := client.live(background)
	if err != nil {
		t.Fatal(err)
	}
	if left := s.lease.until - client.clock.now(); left > time.Minute-late {
		t.Errorf("the lease goes on for %v", left)
	}
}

// Nobody else may get the token.
func TestAloneRedirectsOnlyToTLS(t *testing.T) {
	t.Parallel()
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s got the token %s", r.URL, r.Header.Get("Holdfast-Token"))
	}))
	t.Cleanup(plain.Close)
	server := httptest.NewTLSServer(asNode(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect).ServeHTTP))
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.crt")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	client := newClient(t, Options{Endpoints: []string{server.URL}, CA: ca, Token: "hft_secret"})
	if _, err := client.Lock(background, "a"); err == nil || !strings.Contains(err.Error(), "no node with TLS") {
		t.Error(err)
	}
}

func TestAloneSaysMoreThanThatTimeIsOver(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := httptest.NewServer(asNode(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > 1 {
			io.Copy(io.Discard, r.Body) // Only then does the context end with the connection.
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"code":"no-leader","detail":"nobody leads"}`)
	}))
	t.Cleanup(server.Close)
	_, err := newClient(t, Options{Endpoints: []string{server.URL}, Timeout: time.Second}).Lock(background, "late")
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "nobody leads") || requests.Load() < 2 {
		t.Error(err, requests.Load())
	}
}

func TestAloneMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.3.7:7400":          "http://10.0.3.7:7400",
		"https://lock-1:7400/":   "https://lock-1:7400",
		"redis://127.0.0.1:6379": "",
		"127.0.0.1:port":         "",
		"http://":                "",
		"7400":                   "",
	} {
		if got, err := addressOf(text); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
	nobody, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody.Close()
	client := newClient(t, Options{Endpoints: []string{nobody.Addr().String()}, Timeout: 300 * time.Millisecond})
	_, err = client.Lock(background, "a")
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "refused") {
		t.Error(err)
	}
	ctx, cancel := context.WithTimeout(background, 200*time.Millisecond)
	defer cancel()
	client.nodes.timeout = time.Hour
	_, err = client.Lock(ctx, "a")
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "refused") {
		t.Error(err)
	}
	stranger := httptest.NewServer(http.NotFoundHandler())
	defer stranger.Close()
	_, err = newClient(t, Options{Endpoints: []string{stranger.URL}, Timeout: 300 * time.Millisecond}).Lock(background, "a")
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "responded with 404, but is not a Holdfast node") {
		t.Error(err)
	}
	// What would always end the same ends after one round.
	for url, want := range map[string]string{stranger.URL: "not a Holdfast node", strings.Replace(stranger.URL, "http:", "https:", 1): "does not use TLS"} {
		ctx, cancel := context.WithTimeout(background, time.Minute)
		_, err = newClient(t, Options{Endpoints: []string{url}, Timeout: time.Hour}).Lock(ctx, "a")
		cancel()
		if !errors.Is(err, ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
	}
	// So does a wait for nodes that nobody has started.
	_, err = newClient(t, Options{Endpoints: []string{nobody.Addr().String()}}).Lock(background, "a")
	if !errors.Is(err, ErrUnavailable) || strings.Contains(err.Error(), "holdfast dev") {
		t.Error(err)
	}
	two := make([]string, 2)
	for i := range two {
		id := fmt.Sprint(i)
		cluster := httptest.NewServer(asNode(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Holdfast-Cluster", id)
			fmt.Fprint(w, "{}")
		}))
		defer cluster.Close()
		two[i] = cluster.URL
	}
	_, err = newClient(t, Options{Endpoints: two}).Lock(background, "a")
	if err == nil || !strings.Contains(err.Error(), "belong to two clusters") {
		t.Error(err)
	}
	if _, err := New(Options{CA: "/nowhere/ca.crt"}); err == nil {
		t.Error("a CA that is not there")
	}
}

func TestSecured(t *testing.T) {
	useTLS(t)
	client := newClient(t, Options{Timeout: time.Hour})
	mustLock(t, client, "app/db").Unlock()
	var refusal *Error
	if _, err := client.Lock(background, "other"); !errors.As(err, &refusal) || refusal.Code != "forbidden" {
		t.Error(err)
	}
	t.Setenv("HOLDFAST_CA", "")
	// Loading the system's CAs can take seconds. The untrusted certificate then ends the call, whatever its timeout.
	_, err := newClient(t, Options{Timeout: time.Hour}).Lock(background, "app/db")
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "certificate") {
		t.Error(err)
	}
}
