package fencing_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"example.com/holdfast"
	"example.com/holdfast/fencing"
	"example.com/holdfast/holdfasttest"
)

func ExampleGuard_UseFence() {
	guard, _ := fencing.New(fencing.Options{Store: fencing.NewMemoryStore()})
	write := func() error { return nil }
	fmt.Println(guard.UseFence(context.Background(), "db", 8, write))
	fmt.Println(errors.Is(guard.UseFence(context.Background(), "db", 7, write), fencing.ErrStale))
	// Output:
	// <nil>
	// true
}

func TestHandlerRejectsStaleHolders(t *testing.T) {
	t.Setenv("HOLDFAST_BIN", "../../../../bin/holdfast.js")
	client := holdfasttest.Start(t).Client(t, holdfast.Options{})
	grant := func(name string, options ...holdfast.LockOption) string {
		lock, err := client.Lock(context.Background(), name, options...)
		if err != nil {
			t.Fatal(err)
		}
		defer lock.Unlock()
		return lock.Sequencer()
	}
	writer, reader1, reader2, next := grant("db"), grant("db", holdfast.Shared()), grant("db", holdfast.Shared()), grant("db")
	guard, _ := fencing.New(fencing.Options{Store: fencing.NewMemoryStore()})
	accept := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(204) })
	handler := guard.Handler(func(*http.Request) string { return "db" }, accept)

	for i, step := range []struct {
		sequencer string
		status    int
	}{
		{writer, 204}, {reader2, 204}, {reader1, 204}, {writer, 409}, {next, 204}, {reader2, 409},
		{"", 428}, {next[:len(next)-8] + "00000000", 400}, {grant("other"), 403},
	} {
		request, recorder := httptest.NewRequest("PUT", "/", nil), httptest.NewRecorder()
		request.Header.Set(fencing.Header, step.sequencer)
		if handler.ServeHTTP(recorder, request); recorder.Code != step.status {
			t.Errorf("step %d: status %d, want %d", i, recorder.Code, step.status)
		}
	}
}

func TestNewRequiresStore(t *testing.T) {
	if guard, err := fencing.New(fencing.Options{}); guard != nil || err == nil {
		t.Fatalf("got %v, %v", guard, err)
	}
}
