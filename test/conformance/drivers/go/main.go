// The conformance driver for the Go client. The protocol is in test/conformance/README.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	_ "unsafe" // For go:linkname.

	"example.com/holdfast"
)

const features = `shared permits slots several notes once named max-hold elections changes deadlock cancel check crowd position failover tls
invalid clock callbacks break inspect supplier shutdown refresh outcomes measure interrupts divide`

type fields = map[string]any

type request struct {
	ID, Hold                    any
	Client                      string
	Endpoints                   []string
	Op, As, Note, Outer, Inner  string
	Name, Key, Value, Prefix    string
	TTLMs, WaitMs, MaxHoldMs    *int64
	TimeoutMs, DeadlineMs       *int64
	Via, TokenFile, Leads       string
	Exits, Closes, ShutsDown    bool
	Fails, FailsOnSignal        bool
	Schedule                    string
	Rerun, KeepsError, Releases bool
	OverdueAfterMs              *int64
	HandlesSigterm              bool
	ByMs                        int64
	Invalid, Lingers            bool
	Keys                        []string
	TickMs                      *int64
	Capacity                    *int
	Resources                   []struct {
		Lock, Semaphore, Mode string
		Permits, Capacity     int
		Slots                 bool
	}
}

// call is the state of a request that later requests refer to.
type call struct {
	ctx    context.Context // Ends with `cancel` or `resume`.
	cancel context.CancelFunc
	lock   *holdfast.Lock
	resign func() error
	keys   atomic.Pointer[[]string]
}

var (
	background   = context.Background()
	client       *holdfast.Client
	clients      sync.Map
	calls        sync.Map
	output       sync.Mutex
	clockShiftMs atomic.Int64
)

//go:linkname wallTimeOf example.com/holdfast.wallTimeOf
var wallTimeOf func(time.Time) time.Time

func main() {
	wallTimeOf = func(t time.Time) time.Time {
		return t.Round(0).Add(time.Duration(clockShiftMs.Load()) * time.Millisecond)
	}
	for input := json.NewDecoder(os.Stdin); ; {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		c := &call{}
		c.ctx, c.cancel = context.WithCancel(background)
		calls.Store(r.ID, c)
		go func() {
			result, err := handle(r, c)
			if err != nil {
				result = fields{"error": kindOf(err), "message": err.Error()}
			} else if result == nil {
				result = fields{}
			}
			emit(r, result)
		}()
	}
}

func emit(r request, line fields) {
	output.Lock()
	defer output.Unlock()
	line["id"] = r.ID
	_ = json.NewEncoder(os.Stdout).Encode(line)
}

func kindOf(err error) string {
	var rejection *holdfast.Error
	switch {
	case errors.Is(err, holdfast.ErrNotRecorded):
		return "not-recorded"
	case errors.Is(err, holdfast.ErrDeadlock):
		return "deadlock"
	case errors.Is(err, holdfast.ErrLost):
		return "lost"
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.Is(err, holdfast.ErrLocked) && errors.As(err, &rejection) && rejection.Reason == "superseded":
		return "superseded"
	case errors.Is(err, holdfast.ErrLocked):
		return "not-acquired"
	}
	return "other"
}

func clientOf(r request) *holdfast.Client {
	found, _ := clients.Load(r.Client)
	return found.(*holdfast.Client)
}

func duration(ms *int64) time.Duration {
	if ms == nil {
		return 0
	}
	return time.Duration(*ms) * time.Millisecond
}

func handle(r request, c *call) (result fields, err error) {
	found, _ := calls.Load(r.Hold)
	target, _ := found.(*call)
	switch r.Op {
	case "open":
		if client, err = holdfast.New(optionsOf(r)); r.HandlesSigterm {
			stopping := make(chan os.Signal, 1)
			signal.Notify(stopping, syscall.SIGTERM)
			go func() {
				<-stopping
				shutdown(30 * time.Second)
				os.Exit(0)
			}()
		}
		clients.Store(r.Client, client)
		return fields{"features": strings.Fields(features)}, err
	case "acquire":
		return acquire(r, c)
	case "set-clock":
		clockShiftMs.Add(r.ByMs)
		return nil, nil
	case "cancel", "resume":
		target.cancel()
		return nil, nil
	case "check":
		return fields{"held": target.lock.Err() == nil}, nil
	case "write":
		return nil, target.lock.Write(r.Note)
	case "release":
		if target.resign != nil {
			return nil, target.resign()
		}
		return nil, target.lock.Unlock()
	case "nest":
		return nil, nest(r, c)
	case "work":
		return nil, work(r, c)
	case "cancel-job":
		return nil, cancelJob(r, c)
	case "close":
		return nil, clientOf(r).Close()
	case "health":
		return nil, clientOf(r).Health(c.ctx)
	case "shutdown":
		return fields{"drained": shutdown(duration(r.TimeoutMs))}, nil
	case "holders":
		holders, revision, err := client.HoldersWithRevision(c.ctx, r.Name)
		labels := []string{}
		for _, holder := range holders {
			labels = append(labels, holder.Label)
		}
		return fields{"labels": labels, "revision": revision}, err
	case "semaphore":
		return semaphore(r)
	case "divide":
		return nil, divide(r, c)
	case "set-keys":
		target.keys.Store(&r.Keys)
		return nil, nil
	case "revocation":
		if revocation, ok := target.lock.Revocation(); ok {
			return fields{"reason": revocation.Reason}, nil
		}
		return fields{"reason": nil}, nil
	case "break": // The process runs out of file descriptors.
		return nil, limitFiles(0)
	case "repair":
		return nil, limitFiles(1024)
	case "once":
		ran, err := client.Once(c.ctx, r.Name, r.Key, func(context.Context, *holdfast.Lock) error { return nil })
		return fields{"ran": ran}, err
	case "elect":
		return elect(r, c)
	case "observe":
		return nil, client.Observe(c.ctx, r.Name, func(leader *holdfast.Leader) error {
			event := fields{"event": "leader", "value": nil}
			if leader != nil {
				event["value"] = leader.Value
			}
			emit(r, event)
			return nil
		})
	case "changes":
		return nil, client.Changes(c.ctx, r.Prefix, 0, func(change holdfast.Change) error {
			emit(r, fields{"event": "change", "state": change.State})
			return nil
		})
	}
	return nil, fmt.Errorf("unknown operation %q", r.Op)
}

func acquire(r request, c *call) (fields, error) {
	var resources []holdfast.Resource
	for _, each := range r.Resources {
		resources = append(resources, holdfast.Resource{
			Name: each.Lock + each.Semaphore, Shared: each.Mode == "shared", Permits: each.Permits, Capacity: each.Capacity, Slots: each.Slots,
		})
	}
	if r.Invalid {
		resources[0].Name += "\xff"
	}
	var options []holdfast.LockOption
	if r.MaxHoldMs != nil {
		options = append(options, holdfast.MaxHold(duration(r.MaxHoldMs)))
	}
	ctx, lockAll := c.ctx, clientOf(r).LockAll
	if duration(r.WaitMs) > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, duration(r.WaitMs))
		defer stop()
	} else if r.WaitMs != nil {
		lockAll = clientOf(r).TryLockAll
	}
	if r.DeadlineMs != nil {
		time.AfterFunc(duration(r.DeadlineMs), c.cancel)
	}
	lock, err := lockAll(ctx, resources, options...)
	if err != nil {
		if r.Exits {
			os.Exit(1)
		}
		return nil, err
	}
	c.lock = lock
	held := lock.Context(background)
	context.AfterFunc(held, func() {
		if errors.Is(context.Cause(held), holdfast.ErrLost) {
			emit(r, fields{"event": "lost"})
		}
	})
	return fields{"fence": lock.Fence(), "note": lock.Note(), "slots": append([]int{}, lock.Slots()...)}, nil
}

func optionsOf(r request) holdfast.Options {
	options := holdfast.Options{Endpoints: r.Endpoints, TTL: duration(r.TTLMs), As: r.As, Timeout: 30 * time.Second}
	if r.TimeoutMs != nil {
		options.Timeout = duration(r.TimeoutMs)
	}
	if r.TokenFile != "" {
		options.TokenFunc = func(context.Context) (string, error) {
			token, err := os.ReadFile(r.TokenFile)
			if emit(request{}, fields{"event": "token"}); string(token) == "stall" {
				select {}
			}
			return string(token), err
		}
	}
	options.OnWaitFailed = func(_ context.Context, event holdfast.Event) {
		emit(request{}, fields{"event": "wait-failed", "name": event.Name})
	}
	options.OnCall = func(_ context.Context, call holdfast.CallEvent) {
		emit(request{}, fields{"event": "call", "name": call.Name, "outcome": call.Outcome})
	}
	options.OnState = func(state holdfast.State) { emit(request{}, fields{"event": "state", "state": state}) }
	return options
}

func limitFiles(count uint64) error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Cur = count
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

func shutdown(timeout time.Duration) (isDrained bool) {
	ctx, cancel := context.WithTimeout(background, timeout)
	defer cancel()
	return client.Shutdown(ctx) == nil
}

func work(r request, c *call) error {
	errOwn := errors.New("the work failed")
	run := func(ctx context.Context, lock *holdfast.Lock) error {
		if r.Closes {
			_ = client.Close()
		} else if r.ShutsDown {
			shutdown(10 * time.Minute)
		}
		emit(r, fields{"event": "working"})
		select {
		case <-c.ctx.Done():
		case <-ctx.Done():
			if emit(r, fields{"event": "signaled"}); r.FailsOnSignal {
				return errOwn
			}
			<-c.ctx.Done()
		}
		if r.Releases {
			return lock.Unlock()
		} else if r.Fails {
			return fmt.Errorf("%w: %s", errOwn, lock.JobKey())
		} else if r.Inner != "" {
			return client.WithLock(ctx, r.Inner, func(context.Context, *holdfast.Lock) error { return nil })
		}
		return nil
	}
	var options []holdfast.LockOption
	if r.MaxHoldMs != nil {
		options = append(options, holdfast.MaxHold(duration(r.MaxHoldMs)))
	}
	if r.WaitMs != nil {
		options = append(options, holdfast.MaxWait(duration(r.WaitMs)))
	}
	if r.OverdueAfterMs != nil {
		options = append(options, holdfast.OverdueAfter(duration(r.OverdueAfterMs)))
	}
	if r.KeepsError {
		options = append(options, holdfast.KeepError())
	}
	if r.Schedule != "" {
		schedule := holdfast.Schedule{Expression: r.Schedule, TimeZone: "UTC", DueWithin: time.Minute, Rerun: r.Rerun}
		_, err := client.OnceScheduled(background, r.Name, schedule, run, options...)
		return err
	} else if r.Leads != "" {
		return client.Elect(background, r.Leads, "", func(ctx context.Context, _ *holdfast.Lock) error {
			_, err := client.Once(ctx, r.Name, "k", run)
			<-ctx.Done()
			return err
		})
	} else if r.Via == "elect" {
		return client.Elect(background, r.Name, "", run)
	} else if r.Via == "lock" {
		return client.WithLock(background, r.Name, run, options...)
	} else if r.Key == "" {
		r.Key = "k"
	}
	_, err := client.Once(background, r.Name, r.Key, run, options...)
	return err
}

func semaphore(r request) (fields, error) {
	if r.Capacity != nil {
		if err := client.SetCapacity(background, r.Name, *r.Capacity); err != nil {
			return nil, err
		}
	}
	s, err := client.SemaphoreStatus(background, r.Name)
	if s == nil {
		return nil, err
	}
	return fields{"capacity": s.Capacity, "held": s.Held, "available": s.Available, "waiting": s.Waiting, "isSet": s.IsSet}, nil
}

func divide(r request, c *call) error {
	c.keys.Store(&r.Keys)
	keys := func(context.Context) ([]string, error) { return *c.keys.Load(), nil }
	onError := func(key string, _ error) { emit(r, fields{"event": "failed", "key": key}) }
	return clientOf(r).Divide(background, r.Name, keys, func(ctx context.Context, key string, lock *holdfast.Lock) error {
		report := func(event string) { emit(r, fields{"event": event, "key": key, "fence": lock.Fence()}) }
		if report("working"); r.Fails {
			return errors.New("the work failed")
		}
		for r.TickMs != nil && ctx.Err() == nil {
			select {
			case <-time.After(duration(r.TickMs)):
				report("tick")
			case <-ctx.Done():
			}
		}
		<-ctx.Done()
		if report("signaled"); r.Lingers {
			<-c.ctx.Done()
		}
		return nil
	}, holdfast.DivideOptions{Refresh: max(200*time.Millisecond, time.Duration(len(r.Keys))*time.Millisecond), OnError: onError})
}

func cancelJob(r request, c *call) error {
	run := func(context.Context, *holdfast.Lock) error {
		c.cancel()
		return nil
	}
	if r.Via == "lock" {
		return client.WithLock(c.ctx, r.Name, run, holdfast.OverdueAfter(duration(r.OverdueAfterMs)))
	}
	_, err := client.Once(c.ctx, r.Name, "k", run)
	return err
}

func nest(r request, c *call) error {
	outer, err := client.Lock(background, r.Outer)
	if err != nil {
		return err
	}
	defer outer.Unlock()
	emit(r, fields{"event": "outer"})
	<-c.ctx.Done()
	inner, err := client.Lock(outer.Context(background), r.Inner)
	if err != nil {
		return err
	}
	return inner.Unlock()
}

func elect(r request, c *call) (fields, error) {
	elected, ended := make(chan int64, 1), make(chan error, 1)
	c.resign = func() error {
		c.cancel()
		return <-ended
	}
	go func() {
		ended <- client.Elect(c.ctx, r.Name, r.Value, func(ctx context.Context, lock *holdfast.Lock) error {
			select {
			case elected <- lock.Fence():
			default:
			}
			<-ctx.Done()
			return nil
		})
	}()
	select {
	case fence := <-elected:
		return fields{"fence": fence}, nil
	case err := <-ended:
		return nil, err
	}
}
