package holdfast

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestAStepStartsAfterItsLeaseTimesOut(t *testing.T) {
	t.Parallel()
	var hasAcquired, hasStarted atomic.Bool
	server := between(t, func(w http.ResponseWriter, r *http.Request, leader http.Handler) {
		switch {
		case r.URL.Path == "/v1/cluster": // After the timeout, the client would switch to a node that it has discovered.
			http.NotFound(w, r)
			return
		case r.URL.Path == "/v1/claims":
			hasAcquired.Store(true)
		case r.URL.Path == "/v1/sessions" && hasAcquired.Load():
			_, _ = io.ReadAll(r.Body)
			<-r.Context().Done()
			return
		case strings.HasSuffix(r.URL.Path, ":start-attempt"):
			hasStarted.Store(true)
		}
		leader.ServeHTTP(w, r)
	})
	client := newClient(t, Options{Endpoints: []string{server.URL}, As: t.Name(), Timeout: 5 * time.Second})
	check(t, client.WithLock(background, "slow-lease", func(context.Context, *Lock) error { return nil }, OverdueAfter(time.Hour)))
	if !hasStarted.Load() {
		t.Error("the step ran unmonitored")
	}
}

func TestOverdueAfterIsValidatedLocally(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	_, plain := client.Lock(background, t.Name(), OverdueAfter(time.Hour))
	shared := client.WithLock(background, t.Name(), nil, OverdueAfter(time.Hour), Shared())
	for _, err := range []error{plain, shared, client.WithLock(background, t.Name(), nil, OverdueAfter(0))} {
		if !hasCode(err, "invalid") {
			t.Error(err)
		}
	}
}

func TestAScheduleRejectsAMinimumHold(t *testing.T) {
	t.Parallel()
	daily, work := Schedule{Expression: "@daily", TimeZone: "UTC"}, func(context.Context, *Lock) error { return nil }
	if _, err := newClient(t, Options{}).OnceScheduled(background, t.Name(), daily, work, MinHold(time.Minute)); !hasCode(err, "invalid") {
		t.Error(err)
	}
}

// Not parallel, because it redirects the default logger.
func TestAScheduleWarnsWithoutALogger(t *testing.T) {
	var output bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&output)
	client, work := newClient(t, Options{}), func(context.Context, *Lock) error { return nil }
	for _, expression := range []string{"@yearly", "* * * * *"} {
		_, err := client.OnceScheduled(background, t.Name(), Schedule{Expression: expression, TimeZone: "UTC", Rerun: true}, work)
		check(t, err)
	}
	if !strings.Contains(output.String(), "schedule-changed") {
		t.Error(output.String())
	}
}

func TestACanceledJobFailsWithTheContextsErrorAndStaysDue(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	ctx, cancel := context.WithCancelCause(background)
	ran, err := client.Once(ctx, t.Name(), "k", func(context.Context, *Lock) error { cancel(io.EOF); return nil })
	if !ran || !errors.Is(err, ErrNotRecorded) || !errors.Is(err, context.Canceled) || !errors.Is(err, io.EOF) {
		t.Error(ran, err)
	}
	if ran, err := client.Once(background, t.Name(), "k", func(context.Context, *Lock) error { return nil }); !ran || err != nil {
		t.Error(ran, err)
	}
}

func TestKeepErrorSurvivesANilPointerAsTheError(t *testing.T) {
	t.Parallel()
	var failure *net.ParseError
	work := func(context.Context, *Lock) error { return failure }
	if err := newClient(t, Options{}).WithLock(background, t.Name(), work, OverdueAfter(time.Hour), KeepError()); err != error(failure) {
		t.Error(err)
	}
}
