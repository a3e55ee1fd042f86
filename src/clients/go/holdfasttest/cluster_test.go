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
	lock, err := cluster.Client(t, holdfast.Options{}).Lock(context.Background(), "job")
	if err != nil {
		t.Fatal(err)
	}
	cluster.Revoke(t, "job")
	<-lock.Context(context.Background()).Done()
	if err := lock.Unlock(); !errors.Is(err, holdfast.ErrLost) {
		t.Fatal(err)
	}
}
