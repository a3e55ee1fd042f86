package holdfast

import (
	"context"
	"errors"
	"math"
	"time"

	"example.com/holdfast/internal/fake"
)

func init() { fake.NewLock = newFakeLock }

// newFakeLock returns an ordinary lock in a session that never expires and sends nothing.
func newFakeLock(name string, fence int64, sequencer string) (any, func()) {
	c := clientOn(&nodes{timeout: time.Minute}, newDrain(), Options{})
	s := &session{client: c, cluster: &identity{ctx: c.ctx}, lease: lease{until: math.MaxInt64}, isFake: true}
	s.ctx, s.cancel = context.WithCancelCause(c.ctx)
	l := newLock(s, &claimSpec{name: name})
	l.fence, l.owner, l.resources = fence, &owner{claims: 1}, []resourceView{{Lock: name, Sequencer: sequencer}}
	return l, func() { l.lose(errors.New("a test ended it")) }
}
