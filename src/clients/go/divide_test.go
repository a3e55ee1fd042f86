package holdfast

import (
	"context"
	"errors"
	"testing"
)

func TestDivideReturnsTheContextsErrorAfterItsWorkHasEnded(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	validity := errors.New("the work did not run")

	err := client.Divide(ctx, "canceled-division", Keys("a"), func(ctx context.Context, _ string, lock *Lock) error {
		cancel()
		<-ctx.Done()
		validity = lock.Err()
		return ctx.Err()
	}, DivideOptions{OnError: func(_ string, err error) { t.Error(err) }})

	if check(t, validity); err != context.Canceled {
		t.Errorf("got %v", err)
	}
	for _, name := range []string{"canceled-division/keys/a", "canceled-division/workers"} {
		if holders, err := client.Holders(background, name); err != nil || len(holders) > 0 {
			t.Errorf("%s has the holders %v: %v", name, holders, err)
		}
	}
}

func TestDivideFailsWithItsFirstKeys(t *testing.T) {
	t.Parallel()
	failure := errors.New("no database")

	err := newClient(t, Options{}).Divide(background, "x", func(context.Context) ([]string, error) { return nil, failure }, nil, DivideOptions{})

	if err != failure {
		t.Errorf("got %v", err)
	}
}

func TestDivideEndsAtAShutdownDuringItsFirstKeys(t *testing.T) {
	t.Parallel()
	client := newClient(t, Options{})

	check(t, client.Divide(background, "x", func(ctx context.Context) ([]string, error) {
		client.BeginShutdown(background)
		<-ctx.Done()
		return nil, ctx.Err()
	}, nil, DivideOptions{}))
}
