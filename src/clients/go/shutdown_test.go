package holdfast

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"
)

func TestCloseAfterAShutdownsDeadlineHandsNothingOver(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{TTL: time.Minute})
	lock := mustLock(t, client, t.Name())
	ctx, cancel := context.WithTimeout(background, time.Millisecond)
	defer cancel()
	if err := client.Shutdown(ctx); err != context.DeadlineExceeded || !errors.Is(lock.Err(), ErrLost) {
		t.Fatal(err, lock.Err())
	}
	check(t, client.Close())
	if state := look(t, t.Name()).State; state != "held" {
		t.Error(state)
	}
}

func TestShutdownEndsWatchesAndIgnoresLostLocks(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	mustLock(t, client, t.Name()).lose(errMaxHold)
	open := mustLock(t, client, t.Name()+"/open")
	result := make(chan error)
	err := client.Observe(background, t.Name(), func(*Leader) error {
		if client.drain.ctx.Err() == nil {
			go func() { result <- client.Shutdown(background) }()
			<-client.drain.ctx.Done()
		}
		return nil
	})
	if err != ErrClosed || client.Health(background) != ErrClosed {
		t.Error(err)
	}
	check(t, client.Health(open.Context(background)), open.Unlock(), <-result)
}

func TestShutdownWaitsForReleaseAll(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{As: t.Name()})
	mustLock(t, client, t.Name())
	result := make(chan error)
	go func() { result <- client.Shutdown(background) }()
	<-client.drain.ctx.Done()
	check(t, client.ReleaseAll(background), <-result)
	if state := look(t, t.Name()).State; state != "free" {
		t.Error(state)
	}
}

func TestShutdownStopsALeaderBetweenTwoJobs(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	err := client.Elect(background, t.Name(), "", func(ctx context.Context, _ *Lock) error {
		_, err := client.Once(ctx, t.Name()+"/job", "k", func(context.Context, *Lock) error {
			client.BeginShutdown(background)
			return nil
		})
		if err != nil || ctx.Err() == nil {
			t.Error(err, ctx.Err())
		}
		_, err = client.Once(context.WithoutCancel(ctx), t.Name()+"/job", "cleanup", func(context.Context, *Lock) error { return nil })
		return err
	})
	if !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
	for _, key := range []string{"k", "cleanup"} {
		ran, err := newClient(t, Options{}).Once(background, t.Name()+"/job", key, func(context.Context, *Lock) error { return nil })
		if ran || err != nil {
			t.Error(key, ran, err)
		}
	}
	check(t, client.Shutdown(background))
}

func TestShutdownWithoutADeadlineInterruptsALeadersJob(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	client.drain.defaultGrace = time.Millisecond
	err := client.Elect(background, t.Name(), "", func(ctx context.Context, _ *Lock) error {
		_, err := client.Once(ctx, t.Name()+"/job", "k", func(ctx context.Context, _ *Lock) error {
			client.BeginShutdown(background)
			<-ctx.Done()
			return nil
		})
		return err
	})
	if !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
	check(t, client.Shutdown(background))
}

func TestMaxWaitLimitsOnlyTheWait(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	check(t, client.WithLock(background, t.Name(), func(ctx context.Context, _ *Lock) error {
		if _, hasDeadline := ctx.Deadline(); hasDeadline {
			t.Error("the work has a deadline")
		}
		if _, err := client.Once(background, t.Name(), "k", nil, MaxWait(0)); !errors.Is(err, ErrLocked) {
			t.Error(err)
		}
		if err := client.WithLock(background, t.Name(), nil, MaxWait(50*time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		return nil
	}, MaxWait(time.Hour)))
}

type stringer func() string

func (s stringer) String() string { return s() }

func TestAcquiringFormatsNoContextValue(t *testing.T) {
	t.Parallel()
	type key struct{}
	client := newClient(t, Options{})
	ctx := context.WithValue(background, key{}, stringer(func() string { t.Error("String was called"); return "" }))
	check(t, client.WithLock(ctx, t.Name(), func(ctx context.Context, _ *Lock) error { return <-lockLater(ctx, client, t.Name()+"/inner") }))
}

type panickingHandler struct{ slog.Handler }

func (panickingHandler) Handle(context.Context, slog.Record) error { panic("a broken log") }

func TestAPanickingLoggerLeaksNoLock(t *testing.T) {
	t.Parallel()
	logger := slog.New(panickingHandler{slog.NewTextHandler(nil, &slog.HandlerOptions{Level: slog.LevelDebug})})
	check(t, mustLock(t, newClient(t, Options{Logger: logger}), t.Name()).Unlock())
}

func TestAPanickingLoggerFailsNoJob(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{Logger: slog.New(panickingHandler{slog.NewTextHandler(nil, nil)})})
	for _, expression := range []string{"@yearly", "* * * * *"} { // The change causes a warning.
		schedule := Schedule{Expression: expression, TimeZone: "UTC", Rerun: true}
		_, err := client.OnceScheduled(background, t.Name(), schedule, func(context.Context, *Lock) error { return nil })
		check(t, err)
	}
}
