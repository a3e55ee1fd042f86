package holdfast

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/holdfast/fencing"
)

// lockLater starts a Lock call that unlocks as soon as it succeeds.
func lockLater(ctx context.Context, client *Client, name string) <-chan error {
	result := make(chan error, 1)
	go func() {
		lock, err := client.Lock(ctx, name)
		if err == nil {
			err = lock.Unlock()
		}
		result <- err
	}()
	return result
}

func awaitQueue(t *testing.T, name string, length int) {
	until(func() bool { return look(t, name).QueueLength == length })
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func revoke(t *testing.T, client *Client, lock *Lock) {
	operate(t, client, "/v1/claims/"+lock.claim+":revoke", map[string]any{"inMs": 0, "reason": "test", "holderIsGone": true})
}

func TestAloneWaitersShareConnections(t *testing.T) {
	t.Parallel()
	var mutex sync.Mutex
	connections := map[string]bool{}
	server := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		if r.URL.Path == "/v1/cluster" {
			http.NotFound(w, r)
			return
		}
		mutex.Lock()
		connections[r.RemoteAddr] = true
		mutex.Unlock()
		leader.ServeHTTP(w, r)
	})
	client := newClient(t, Options{Endpoints: []string{server.URL}})
	held := mustLock(t, client, "crowd")
	const count = 200
	results := make(chan error)
	for i := 0; i < count; i++ {
		go func() {
			_, err := client.Lock(background, "crowd", Shared())
			results <- err
		}()
	}
	awaitQueue(t, "crowd", count)
	check(t, held.Unlock())
	for i := 0; i < count; i++ {
		check(t, <-results)
	}
	mutex.Lock()
	defer mutex.Unlock()
	if len(connections) > 2*callsMax { // Single requests, and fewer batches and polls.
		t.Errorf("%d connections", len(connections))
	}
}

func TestAloneRejectsDeadlocks(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	a, b := mustLock(t, client, "cycle/a"), mustLock(t, client, "cycle/b")
	if _, err := client.Lock(a.Context(background), "cycle/a"); !errors.Is(err, ErrDeadlock) {
		t.Errorf("the same lock again: %v", err)
	}
	if _, err := client.TryLock(a.Context(background), "cycle/a"); !errors.Is(err, ErrLocked) || errors.Is(err, ErrDeadlock) {
		t.Errorf("TryLock: %v", err)
	}
	first := lockLater(a.Context(background), client, "cycle/b")
	awaitQueue(t, "cycle/b", 1)
	if _, err := client.Lock(b.Context(background), "cycle/a"); !errors.Is(err, ErrDeadlock) {
		t.Errorf("opposite order: %v", err)
	}
	check(t, b.Unlock(), <-first)
}

func TestAloneGoroutinesThatShareAContextWait(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	outer := mustLock(t, client, "siblings/outer")
	ctx := outer.Context(background)
	inner, err := client.Lock(ctx, "siblings/inner")
	check(t, err)
	one, two := lockLater(ctx, client, "siblings/inner"), lockLater(ctx, client, "siblings/inner")
	awaitQueue(t, "siblings/inner", 2)
	check(t, inner.Unlock(), <-one, <-two)

	detached := lockLater(context.WithoutCancel(ctx), client, "siblings/outer")
	awaitQueue(t, "siblings/outer", 1)
	check(t, outer.Unlock(), <-detached)

	reader := mustLock(t, client, "siblings/shared", Shared())
	_, err = client.Lock(reader.Context(background), "siblings/shared", Shared())
	check(t, err)
}

func TestAloneAcquiresSeveralResources(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	resources := []Resource{{Name: "all/pool", Permits: 2, Capacity: 3, Slots: true}, {Name: "all/a"}, {Name: "all/b "}, {Name: "all/a"}}
	lock, err := client.LockAll(background, resources)
	check(t, err)
	check(t, lock.Write("a"), lock.WriteNote("all/b ", "b"))
	if !slices.Equal(lock.Slots(), []int{0, 1}) || len(lock.Sequencers()) != 3 || lock.NoteOf("all/b") != "b" {
		t.Error(lock.Slots(), lock.Sequencers(), lock.NoteOf("all/b"))
	}
	if _, err := client.TryLockAll(background, resources); !errors.Is(err, ErrLocked) {
		t.Error(err)
	}
	check(t, lock.Unlock())
	if note := mustLock(t, client, "all/a").Note(); note != "a" {
		t.Error(note)
	}
	if _, err := client.Lock(background, "cafe\u0301"); !hasCode(err, "invalid") || !strings.Contains(err.Error(), "NFC") {
		t.Error(err)
	}
}

func TestAloneLatestSupersedesAWaiter(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	held, results := mustLock(t, client, "latest"), make(chan error)
	for i := int64(1); i <= 2; i++ {
		go func(i int64) {
			_, err := client.Lock(background, "latest", Latest("deploy"), LatestNumber(i))
			results <- err
		}(i)
	}
	if err := <-results; !hasCode(err, "superseded") {
		t.Error(err)
	}
	check(t, held.Unlock(), <-results)
}

func TestAloneReportsEventsInTheCallersContext(t *testing.T) {
	t.Parallel()
	type key struct{}
	events := make(chan string, 10)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	client := newClient(t, Options{Logger: slog.New(slog.NewTextHandler(log, nil)), OnEvent: func(ctx context.Context, event Event) {
		events <- fmt.Sprintf("%v %s %v", ctx.Value(key{}), event.Kind, ctx.Err())
		panic("must not affect the lock")
	}})
	expect := func(want string) {
		t.Helper()
		if got := <-events; got != want+" <nil>" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	held := mustLock(t, newClient(t, Options{}), "events")
	waiter := lockLater(context.WithValue(background, key{}, "a"), client, "events")
	expect("a waiting")
	check(t, held.Unlock(), <-waiter)
	expect("a granted")
	expect("a released")

	ctx, cancel := context.WithCancel(context.WithValue(background, key{}, "b"))
	lock, err := client.Lock(ctx, "events", MaxHold(3*time.Second))
	cancel()
	check(t, err)
	expect("b granted")
	expect("b lost")
	if err := lock.Unlock(); !errors.Is(err, ErrLost) || len(events) > 0 {
		t.Error(err, len(events))
	}
	if text, _ := os.ReadFile(log.Name()); !strings.Contains(string(text), `level=WARN msg="holdfast: lock lost" name=events`) {
		t.Error(string(text))
	}
}

func TestAloneRunsJobsOnce(t *testing.T) {
	t.Parallel()
	for _, as := range []string{"", "jobs"} {
		client, failure := newClient(t, Options{As: as}), errors.New("failed")
		var got []string
		record := func(ran bool, err error) { got = append(got, fmt.Sprint(ran, err)) }
		succeed := func(context.Context, *Lock) error { return nil }
		record(client.Once(background, "once/key"+as, "monday", func(context.Context, *Lock) error { return failure }))
		for _, key := range []string{"monday", "tuesday", "monday"} {
			record(client.Once(background, "once/key"+as, key, succeed))
		}
		for _, number := range []int64{5, 4, 6} {
			record(client.OnceNewer(background, "once/number"+as, number, succeed))
		}
		const want = "true failed,true <nil>,true <nil>,false <nil>,true <nil>,false <nil>,true <nil>"
		if strings.Join(got, ",") != want {
			t.Errorf("as %q: %v", as, got)
		}
	}
}

func TestAloneNamedHolder(t *testing.T) {
	t.Parallel()
	options := Options{As: "release 42", TTL: 6 * time.Second}
	one, two, other := newClient(t, options), newClient(t, options), newClient(t, Options{})
	held := mustLock(t, other, "named")
	waiters := []<-chan error{lockLater(background, one, "named"), lockLater(background, two, "named")}
	until(func() bool { return look(t, "named").QueueLength > 0 })
	check(t, held.Unlock(), <-waiters[0], <-waiters[1])
	fence := mustLock(t, one, "named").Fence()
	check(t, one.Close())
	shared := mustLock(t, two, "named")
	if shared.Fence() != fence {
		t.Error("the clients do not share the hold")
	}
	revoke(t, other, shared)
	<-shared.Context(background).Done()
	if _, err := two.TryLock(background, "named"); !errors.Is(err, ErrLost) {
		t.Errorf("the next step after a loss: %v", err)
	}
	kept := mustLock(t, two, "named/kept")
	check(t, two.ReleaseAll(background))
	if kept.Err() == nil || look(t, "named/kept").State != "free" {
		t.Error("still held after ReleaseAll")
	}
	mustLock(t, two, "named/kept")
}

func TestAloneElectCampaignsAgainAfterALoss(t *testing.T) {
	t.Parallel()
	client, resigned := newClient(t, Options{TTL: 6 * time.Second}), errors.New("resigned")
	terms := 0
	err := client.Elect(background, "elected one", "10.0.0.1", func(ctx context.Context, lock *Lock) error {
		if terms++; terms == 1 {
			revoke(t, client, lock)
			<-ctx.Done()
			return ctx.Err()
		}
		return client.Observe(ctx, "elected one", func(leader *Leader) error {
			if leader == nil || leader.Value != "10.0.0.1" || leader.Fence != lock.Fence() {
				t.Error(leader)
			}
			return resigned
		})
	}, LockDelay(0))
	if err != resigned || terms != 2 || look(t, "elected%20one").State != "free" {
		t.Error(err, terms)
	}
}

func TestAloneChangesEndWithClose(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	check(t, mustLock(t, client, "watched/a").Unlock())
	var got []string
	err := client.Changes(background, "watched/", 0, func(change Change) error {
		if got = append(got, change.Names[0]+" "+change.State); len(got) == 2 {
			return client.Close()
		}
		return nil
	})
	if !errors.Is(err, ErrClosed) || strings.Join(got, ",") != "watched/a held,watched/a ended" {
		t.Error(err, got)
	}
}

// Not parallel, because the other tests can use up its short deadline.
func TestAloneHealth(t *testing.T) {
	check(t, newClient(t, Options{}).Health(background))
	leaderless := httptest.NewServer(asNode(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"clusterId":"c"}`) }))
	defer leaderless.Close()
	for endpoint, want := range map[string]string{leaderless.URL: "no leader", "127.0.0.1:1": "refused"} {
		err := newClient(t, Options{Endpoints: []string{endpoint}}).Health(background)
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
	}
}

func TestSecuredWithTLSConfigAndSignedSequencers(t *testing.T) {
	useTLS(t)
	ca, caErr := os.ReadFile(os.Getenv("HOLDFAST_CA"))
	keys, keysErr := os.ReadFile(filepath.Join(filepath.Dir(os.Getenv("HOLDFAST_CA")), "sequencer.pub"))
	guard, err := fencing.New(fencing.Options{Store: fencing.NewMemoryStore(), Keys: keys})
	check(t, caErr, keysErr, err)
	t.Setenv("HOLDFAST_CA", "")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	lock := mustLock(t, newClient(t, Options{TLS: &tls.Config{RootCAs: roots}}), "app/signed")
	signed, err := lock.SignedSequencers(background)
	work := func() error { return nil }
	check(t, err, guard.Use(background, "app/signed", signed["app/signed"], work))
	parts := strings.Split(signed["app/signed"], ".")
	for _, forged := range []string{lock.Sequencer(), strings.Join(parts[:3], ".") + "." + strings.Repeat("A", 86)} {
		if guard.Use(background, "app/signed", forged, work) == nil {
			t.Errorf("accepted %s", forged)
		}
	}
}

func TestANestedSharedLockDoesNotHideAConflictWithItsOwnHold(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	resources := []Resource{{Name: "mixed/a", Shared: true}, {Name: "mixed/b"}}
	outer, err := client.LockAll(background, resources)
	check(t, err)
	if _, err := client.LockAll(outer.Context(background), resources, MaxWait(10*time.Second)); !errors.Is(err, ErrDeadlock) {
		t.Error(err)
	}
	check(t, outer.Unlock())
}

func TestANestedSharedLockSkipsAWaitingWriter(t *testing.T) {
	t.Parallel()
	client, other := newClient(t, Options{}), newClient(t, Options{})
	outer := mustLock(t, client, "nested/a", Shared())
	ctx := outer.Context(background)
	readInEveryForm := func() {
		tried, err := client.TryLock(ctx, "nested/a", Shared())
		check(t, err)
		several, err := client.LockAll(ctx, []Resource{{Name: "nested/a", Shared: true}, {Name: "nested/c"}})
		check(t, err)
		check(t, tried.Unlock(), several.Unlock(), client.WithLock(ctx, "nested/a", func(ctx context.Context, _ *Lock) error {
			return client.WithLock(ctx, "nested/a", func(context.Context, *Lock) error { return nil }, Shared())
		}, Shared()))
	}
	readInEveryForm()
	b := mustLock(t, other, "nested/b")
	writer := lockLater(b.Context(background), other, "nested/a")
	awaitQueue(t, "nested/a", 1)

	readInEveryForm()
	if _, err := client.TryLock(background, "nested/a", Shared()); !errors.Is(err, ErrLocked) {
		t.Errorf("a call that is not nested: %v", err)
	}
	inner, err := client.Lock(ctx, "nested/a", Shared())
	check(t, err)
	if _, err := client.Lock(inner.Context(ctx), "nested/b"); !errors.Is(err, ErrDeadlock) {
		t.Errorf("a cycle through the outer hold: %v", err)
	}
	check(t, inner.Unlock(), outer.Unlock(), <-writer)
}
