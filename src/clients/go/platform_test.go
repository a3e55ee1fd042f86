package holdfast

import (
	"context"
	"errors"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// errgroup and signal.NotifyContext cancel with a cause.
func TestAloneCancellationWithCause(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	mustLock(t, client, "cause")
	ctx, cancel := context.WithCancelCause(background)
	result := lockLater(ctx, client, "cause")
	awaitQueue(t, "cause", 1)
	cause := errors.New("a sibling failed")
	cancel(cause)
	if err := <-result; !errors.Is(err, context.Canceled) || !errors.Is(err, cause) {
		t.Fatal(err)
	}
}

func TestAloneWithoutCancelDetaches(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	outer := mustLock(t, client, "detached")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(outer.Context(background)), time.Minute)
	defer cancel()
	if len(heldIn(ctx)) != 0 || len(heldIn(outer.Context(ctx))) != 1 {
		t.Fatal("only a context below WithoutCancel is detached")
	}
	result := lockLater(ctx, client, "detached")
	awaitQueue(t, "detached", 1)
	check(t, outer.Unlock(), <-result)
}

func TestAloneUnlockContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(background)
	var isFirst atomic.Bool
	server := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		if r.URL.Path == "/v1/cluster" {
			http.NotFound(w, r)
		} else if r.Method == "DELETE" && !isFirst.Swap(true) {
			cancel()
			w.WriteHeader(http.StatusBadGateway)
		} else {
			leader.ServeHTTP(w, r)
		}
	})
	lock := mustLock(t, newClient(t, Options{Endpoints: []string{server.URL}}), "unlock-context")
	if err := lock.UnlockContext(ctx); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	check(t, lock.Unlock())
}

// It is not parallel, so no other test's client is running.
func TestAloneCloseLeavesNoGoroutine(t *testing.T) {
	client := newClient(t, Options{})
	_, err := client.Once(background, "leaks", "k", func(context.Context, *Lock) error {
		if workOnStack() != 1 {
			t.Error("Close would wait for its own caller")
		}
		return client.Close()
	})
	if !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	until(func() bool {
		stacks := make([]byte, 1<<20)
		text := string(stacks[:runtime.Stack(stacks, true)])
		return !strings.Contains(text, "holdfast.(*") && !strings.Contains(text, "persistConn")
	})
}
