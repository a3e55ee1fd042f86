// The load process in Go. Build it with etcd.go or holdfast.go. See ../spec.ts for the protocol.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

type spec struct {
	Work                                                   string
	Endpoints                                              []string
	Clients, TTLMs, RampUpMs, WindowMs, AttemptMs, PauseMs int
	TLS, Shared, Contended                                 bool
}

func (s spec) urls() (urls []string) {
	scheme := "http://"
	if s.TLS {
		scheme = "https://"
	}
	for _, endpoint := range s.Endpoints {
		urls = append(urls, scheme+endpoint)
	}
	return urls
}

type event map[string]any

type operation func(context.Context) error

// A locker acquires a lock, and returns the operation that releases it.
type locker func(ctx context.Context, name string) (operation, error)

func main() {
	var clients []locker
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var s spec
		check(json.Unmarshal(input.Bytes(), &s))
		for len(clients) == 0 || (len(clients) < s.Clients && !s.Shared) {
			clients = append(clients, connect(s.urls(), millis(s.TTLMs)))
		}
		switch {
		case s.Work == "failover":
			runFailover(s, clients)
		case s.Shared:
			runCycles(s, clients[:1])
		default:
			runCycles(s, clients)
		}
	}
}

func runCycles(s spec, clients []locker) {
	var isMeasuring, isOver atomic.Bool
	var holders atomic.Int32
	var samples sync.Mutex
	acquireMs := []float64{}
	cycle := func(i int) {
		name := fmt.Sprintf("own/%d", i)
		if s.Contended {
			name = "contended"
		}
		begun := time.Now()
		release, err := clients[i%len(clients)](context.Background(), name)
		check(err)
		acquired := msSince(begun)
		if s.Contended {
			if holders.Add(1) > 1 {
				check(errors.New("the lock has two holders"))
			}
			runtime.Gosched()
			holders.Add(-1)
		}
		check(release(context.Background()))
		if isMeasuring.Load() {
			samples.Lock()
			acquireMs = append(acquireMs, acquired)
			samples.Unlock()
		}
	}
	// The first cycle may open a session.
	forEach(s.Clients, cycle).Wait()
	loops := forEach(s.Clients, func(i int) {
		for !isOver.Load() {
			cycle(i)
		}
	})
	time.Sleep(millis(s.RampUpMs))
	opened := time.Now()
	isMeasuring.Store(true)
	emit(event{"kind": "start"})
	time.Sleep(millis(s.WindowMs))
	isMeasuring.Store(false)
	elapsedMs := msSince(opened)
	isOver.Store(true)
	emit(event{"kind": "end"})
	loops.Wait()
	emit(event{"kind": "samples", "elapsedMs": elapsedMs, "acquireMs": acquireMs})
}

func runFailover(s spec, clients []locker) {
	var recorded sync.Mutex
	grants := [][2]int64{}
	attempt := func(call operation) bool {
		ctx, cancel := context.WithTimeout(failoverContext(), millis(s.AttemptMs))
		defer cancel()
		if call(ctx) == nil {
			return true
		}
		time.Sleep(millis(s.PauseMs))
		return false
	}
	forEach(s.Clients, func(i int) {
		for abandoned := 0; ; abandoned++ {
			var release operation
			acquire := func(ctx context.Context) (err error) {
				release, err = clients[i](ctx, fmt.Sprintf("own/%d-%d", i, abandoned))
				return err
			}
			for attempt(acquire) {
				recorded.Lock()
				grants = append(grants, [2]int64{int64(i), time.Now().UnixMilli()})
				recorded.Unlock()
				for !attempt(release) {
				}
			}
		}
	})
	for range time.Tick(100 * time.Millisecond) {
		recorded.Lock()
		report := event{"kind": "grants", "grants": grants, "atMs": time.Now().UnixMilli()}
		grants = [][2]int64{}
		recorded.Unlock()
		emit(report)
	}
}

func forEach(count int, run func(index int)) *sync.WaitGroup {
	var group sync.WaitGroup
	group.Add(count)
	for i := 0; i < count; i++ {
		go func(index int) {
			defer group.Done()
			run(index)
		}(i)
	}
	return &group
}

func emit(e event) {
	if json.NewEncoder(os.Stdout).Encode(e) != nil {
		os.Exit(1)
	}
}

func check(err error) {
	if err != nil {
		emit(event{"kind": "failed", "text": err.Error()})
		os.Exit(1)
	}
}

func millis(ms int) time.Duration { return time.Duration(ms) * time.Millisecond }

func msSince(begun time.Time) float64 { return float64(time.Since(begun).Microseconds()) / 1000 }
