package holdfast

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"
)

// clock measures leases by the monotonic clock or the wall clock, whichever advances more. The monotonic clock may stop while the machine
// is suspended. Setting the wall clock can only end a lease early.
type clock struct {
	start  time.Time
	mutex  sync.Mutex
	ahead  time.Duration // How far the wall clock is ahead of the monotonic one.
	missed time.Duration // The time that only the wall clock has counted.
}

// wallTimeOf removes the monotonic reading. The conformance driver replaces it to simulate a clock change.
var wallTimeOf = func(t time.Time) time.Time { return t.Round(0) }

func (c *clock) now() time.Duration {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	now := time.Now()
	return c.advance(now.Sub(c.start), wallTimeOf(now).Sub(c.start.Round(0)))
}

// advance takes the time since the start on both clocks. The caller holds the mutex.
func (c *clock) advance(monotonic, wall time.Duration) time.Duration {
	ahead := wall - monotonic
	// Smaller differences come from the clocks' resolution. They count once they have added up.
	if jump := ahead - c.ahead; jump.Abs() > 50*time.Millisecond {
		c.ahead = ahead
		c.missed += max(0, jump)
	}
	return monotonic + c.missed
}

// joined returns a copy of ctx that also ends when other does, with the same cause.
func joined(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(context.Cause(other)) }
	if other.Err() != nil {
		end()
	}
	stop := context.AfterFunc(other, end)
	return ctx, func() { stop(); cancel(nil) }
}

// contextError returns an error that matches both ctx.Err() and the cause with which ctx was canceled.
func contextError(ctx context.Context) error {
	cause := context.Cause(ctx)
	if errors.Is(cause, ctx.Err()) {
		return cause
	}
	return fmt.Errorf("%w: %w", ctx.Err(), cause)
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, pause time.Duration) bool { return sleepUnless(ctx, pause, nil) }

// sleepUnless is like sleep, but a receive from wake ends it early.
func sleepUnless(ctx context.Context, pause time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// offer sends on a channel with a buffer of one, unless a value is already pending.
func offer[T any](channel chan<- T, value T) (isSent bool) {
	select {
	case channel <- value:
		return true
	default:
		return false
	}
}

func signal(wake chan<- struct{}) { offer(wake, struct{}{}) }

func milliseconds(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

// newID returns a random session or claim ID. The client chooses IDs so that retries are idempotent.
func newID() string {
	id := make([]byte, 16)
	if _, err := rand.Read(id); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id)
}
