package holdfast

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestAloneReportsAPassedDeadlineAsUnavailable(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(background, -time.Second)
	defer cancel()

	_, err := scriptedClient(t, nil).Lock(ctx, "a")

	if !errors.Is(err, ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestAloneTriesOnceWithASpentMaxWait(t *testing.T) {
	t.Parallel()
	for _, left := range []time.Duration{-5 * time.Millisecond, time.Nanosecond} {
		waits, done := make(chan any, 100), make(chan struct{})
		client := scriptedClient(t, script{"/v1/claims": func(_ *Client, body object) object {
			waits <- body["waitMs"]
			<-done
			return nil
		}})
		_, err := client.live(background)
		check(t, err)

		ctx, cancel := context.WithCancel(background)
		limit := time.AfterFunc(8*time.Second, cancel) // Before the client's timeout, and with another error.
		for len(waits) == 0 && ctx.Err() == nil {      // A busy machine can use up the 100 ms.
			_, err = client.Lock(ctx, "a", MaxWait(left))
		}
		limit.Stop()
		close(done)

		if !errors.Is(err, ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) || len(waits) == 0 || <-waits != 0.0 {
			t.Error(left, err)
		}
	}
}

// The cluster then ends the wait by itself, even if the process exits before its withdrawal arrives.
func TestAloneSendsTheTimeThatItsCallerHasLeft(t *testing.T) {
	t.Parallel()
	waits := make(chan float64, 10)
	client := scriptedClient(t, script{"/v1/claims": func(_ *Client, body object) object { waits <- body["waitMs"].(float64); return nil }})

	mustLock(t, client, "a", MaxWait(time.Hour))

	if wait := milliseconds(int64(<-waits)); wait < 50*time.Minute || wait > 70*time.Minute {
		t.Error(wait)
	}
}
