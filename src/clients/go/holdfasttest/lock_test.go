package holdfasttest_test

import (
	"context"
	"errors"
	"testing"

	"example.com/holdfast"
	"example.com/holdfast/fencing"
	"example.com/holdfast/holdfasttest"
)

func TestFakeLockWorksUntilItIsUnlocked(t *testing.T) {
	lock, _ := holdfasttest.FakeLock("job", 7)
	guard, _ := fencing.New(fencing.Options{Store: fencing.NewMemoryStore()})
	err := guard.Use(context.Background(), "job", lock.Sequencer(), func() error { return lock.Write("half") })
	if err := errors.Join(err, lock.Unlock()); err != nil || lock.Note() != "half" || lock.Fence() != 7 || lock.Err() == nil {
		t.Fatal(err, lock.Note(), lock.Fence(), lock.Err())
	}
}

func TestFakeLockReportsALoss(t *testing.T) {
	lock, lose := holdfasttest.FakeLock("job", 7)
	ctx := lock.Context(context.Background())
	lose()
	for i, err := range []error{context.Cause(ctx), lock.Err(), lock.Write("late"), lock.Unlock()} {
		if !errors.Is(err, holdfast.ErrLost) {
			t.Error(i, err)
		}
	}
}
