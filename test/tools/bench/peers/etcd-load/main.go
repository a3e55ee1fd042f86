// The load process for etcd: one clientv3.Client and one concurrency.Session per client, locking with
// concurrency.Mutex. Reads one spec per line from stdin and prints events as JSON lines, as defined in
// ../../spec.ts. Reports raw samples, so that the statistics of all systems come from the same code.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

type spec struct {
	Work, Prefix                                           string
	Endpoints                                              []string
	Clients, TTLMs, WarmupMs, WindowMs, AttemptMs, PauseMs int
	IsContended                                            bool
}

type event map[string]any

func main() {
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		var s spec
		check(json.Unmarshal(input.Bytes(), &s))
		sessions := make([]*concurrency.Session, s.Clients)
		forEach(s.Clients, func(i int) { sessions[i] = connect(s) }).Wait()
		if s.Work == "failover" {
			runFailover(s, sessions, input)
		} else {
			runCycles(s, sessions)
		}
		forEach(s.Clients, func(i int) {
			// A lease that cannot be revoked expires.
			_ = sessions[i].Close()
			_ = sessions[i].Client().Close()
		}).Wait()
		emit(event{"kind": "done"})
	}
}

func connect(s spec) *concurrency.Session {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   s.Endpoints,
		DialTimeout: 10 * time.Second,
		// Lets the client drop a silent node. gRPC does not allow a shorter interval.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: time.Second,
	})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(s.TTLMs/1000))
	check(err)
	return session
}

// runCycles runs W1a or W2, and reports the cycles that complete within the window.
func runCycles(s spec, sessions []*concurrency.Session) {
	var isMeasuring, isOver atomic.Bool
	var holders atomic.Int32
	var samples sync.Mutex
	acquireMs, pairMs := []float64{}, []float64{}
	loops := forEach(s.Clients, func(i int) {
		name := fmt.Sprintf("%s/%d", s.Prefix, i)
		if s.IsContended {
			name = s.Prefix
		}
		mutex := concurrency.NewMutex(sessions[i], name)
		for !isOver.Load() {
			begun := time.Now()
			check(mutex.Lock(context.Background()))
			acquired := msSince(begun)
			if holders.Add(1) > 1 && s.IsContended {
				check(errors.New("the lock has two holders"))
			}
			holders.Add(-1)
			check(mutex.Unlock(context.Background()))
			if isMeasuring.Load() {
				samples.Lock()
				acquireMs, pairMs = append(acquireMs, acquired), append(pairMs, msSince(begun))
				samples.Unlock()
			}
		}
	})
	time.Sleep(millis(s.WarmupMs))
	opened := time.Now()
	isMeasuring.Store(true)
	emit(event{"kind": "start"})
	time.Sleep(millis(s.WindowMs))
	isMeasuring.Store(false)
	elapsedMs := msSince(opened)
	isOver.Store(true)
	emit(event{"kind": "end"})
	loops.Wait()
	emit(event{"kind": "samples", "elapsedMs": elapsedMs, "acquireMs": acquireMs, "pairMs": pairMs})
}

// runFailover runs W4, and reports the grants every 100 ms until the next line of input.
func runFailover(s spec, sessions []*concurrency.Session, input *bufio.Scanner) {
	var isOver atomic.Bool
	var failures atomic.Int64
	var recorded sync.Mutex
	grants := [][2]int64{}
	attempt := func(call func(context.Context) error) bool {
		// A node without a leader then rejects the request at once instead of holding it.
		ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(context.Background()), millis(s.AttemptMs))
		defer cancel()
		if call(ctx) == nil {
			return true
		}
		failures.Add(1)
		time.Sleep(millis(s.PauseMs))
		return false
	}
	loops := forEach(s.Clients, func(i int) {
		for abandoned := 0; !isOver.Load(); {
			select {
			case <-sessions[i].Done():
				attempt(func(ctx context.Context) error { return replaceSession(ctx, s, &sessions[i]) })
				continue
			default:
			}
			mutex := concurrency.NewMutex(sessions[i], fmt.Sprintf("%s/%d-%d", s.Prefix, i, abandoned))
			if !attempt(mutex.Lock) {
				abandoned++
				continue
			}
			recorded.Lock()
			grants = append(grants, [2]int64{int64(i), time.Now().UnixMilli()})
			recorded.Unlock()
			for !attempt(mutex.Unlock) && !isOver.Load() {
			}
		}
	})
	go func() {
		input.Scan()
		isOver.Store(true)
	}()
	for !isOver.Load() {
		recorded.Lock()
		report := event{"kind": "grants", "grants": grants, "atMs": time.Now().UnixMilli(), "failedAttempts": failures.Load()}
		grants = [][2]int64{}
		recorded.Unlock()
		emit(report)
		time.Sleep(100 * time.Millisecond)
	}
	loops.Wait()
}

// replaceSession grants the lease itself, because NewSession would wait for it without a timeout.
func replaceSession(ctx context.Context, s spec, session **concurrency.Session) error {
	client := (*session).Client()
	lease, err := client.Grant(ctx, int64(s.TTLMs/1000))
	if err != nil {
		return err
	}
	replacement, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID))
	if err == nil {
		*session = replacement
	}
	return err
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
