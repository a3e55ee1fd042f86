// The Go client's application. ../README.md describes its input and output.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"example.com/holdfast"
)

type task struct {
	id, form, name, key, ending string
	workMs, maxHoldMs           time.Duration
}

var client *holdfast.Client
var errPlanned = errors.New("as planned")

func (t task) work(ctx context.Context, lock *holdfast.Lock) error {
	fmt.Println(t.id, "begin", lock.Fence())
	state := "failed"
	defer func() { fmt.Println(t.id, "end", state) }()
	select {
	case <-ctx.Done():
		state = fmt.Sprintf("signaled %q", context.Cause(ctx))
		time.Sleep(200 * time.Millisecond)
		return nil
	case <-time.After(t.workMs * time.Millisecond):
	}
	if t.form == "once" {
		step, err := client.Lock(ctx, "steps/"+t.name)
		if err == nil {
			err = step.Unlock()
		}
		if err != nil {
			return err
		}
	}
	if t.ending == "fail" {
		return errPlanned
	}
	state = "finished"
	return nil
}

func (t task) perform(ctx context.Context) error {
	options := []holdfast.LockOption{holdfast.MaxWait(5 * time.Second)}
	switch t.form {
	case "elect":
		return client.Elect(ctx, t.name, t.id, t.work)
	case "once":
		options = append(options, holdfast.MaxHold(t.maxHoldMs*time.Millisecond))
		options = append(options, holdfast.OverdueAfter(25*time.Second))
		_, err := client.Once(ctx, t.name, t.key, t.work, options...)
		return err
	case "scheduled":
		_, err := client.OnceScheduled(ctx, t.name, holdfast.Schedule{Expression: "* * * * *", TimeZone: "UTC"}, t.work, options...)
		return err
	case "shared":
		options = append(options, holdfast.Shared())
	case "permit":
		options = append(options, holdfast.Permits(1, 2))
	}
	lock, err := client.Lock(ctx, t.name, options...)
	if err != nil {
		return err
	}
	return errors.Join(t.work(lock.Context(ctx), lock), lock.Unlock())
}

func codeOf(err error) string {
	var rejection *holdfast.Error
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, holdfast.ErrLost):
		return "lock-lost"
	case errors.Is(err, errPlanned):
		return "failed"
	case errors.Is(err, holdfast.ErrClosed):
		return "closed"
	case errors.Is(err, holdfast.ErrUnavailable):
		return "unavailable"
	case errors.As(err, &rejection):
		return rejection.Code
	case errors.Is(err, holdfast.ErrLocked):
		return "wait-timeout"
	}
	return "unknown"
}

func main() {
	stopping := make(chan os.Signal, 1)
	signal.Notify(stopping, syscall.SIGTERM)
	var options holdfast.Options
	if source := os.Getenv("TOKEN_SOURCE"); source != "" {
		options.TokenFunc = func(context.Context) (string, error) {
			token, err := os.ReadFile(source)
			return string(token), err
		}
	}
	var err error
	if client, err = holdfast.New(options); err != nil {
		log.Fatal(err)
	}
	var running sync.RWMutex
	go func() {
		for {
			var t task
			if _, err := fmt.Scanln(&t.id, &t.form, &t.name, &t.key, &t.workMs, &t.maxHoldMs, &t.ending); err != nil {
				log.Fatal(err)
			}
			running.RLock()
			go func() {
				defer running.RUnlock()
				err := t.perform(context.Background())
				fmt.Printf("%s result %s %q\n", t.id, codeOf(err), fmt.Sprint(err))
			}()
		}
	}()
	<-stopping
	log.Print("shutdown: ", client.Shutdown(context.Background()))
	log.Print("close: ", client.Close())
	running.Lock()
}
