package holdfasttest_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"example.com/holdfast"
	"example.com/holdfast/holdfasttest"
)

func TestRevoke(t *testing.T) {
	if os.Getenv("HOLDFAST_BIN") == "" {
		t.Setenv("HOLDFAST_BIN", "../../../../bin/holdfast.js")
	}
	cluster := holdfasttest.Start(t)
	client, permit := cluster.Client(t, holdfast.Options{}), holdfast.Resource{Name: "pool", Permits: 1}
	cluster.SetCapacity(t, "pool", 2)
	var locks []*holdfast.Lock
	for _, resource := range []holdfast.Resource{{Name: "job"}, permit, permit} {
		lock, err := client.TryLockAll(context.Background(), []holdfast.Resource{resource})
		if err != nil {
			t.Fatal(err)
		}
		locks = append(locks, lock)
	}
	cluster.Revoke(t, "job")
	cluster.Revoke(t, "pool")
	for _, lock := range locks {
		<-lock.Context(context.Background()).Done()
		if err := lock.Unlock(); !errors.Is(err, holdfast.ErrLost) {
			t.Fatal(err)
		}
	}
}
