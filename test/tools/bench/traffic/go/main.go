// The traffic process in Go. Build it with etcd.go, with holdfast.go, or with the files that have the tag http.
// See ../../testbed/traffic.ts for the protocol.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"
)

const (
	longLivedClients = 20
	hotLock          = "load/hot"
)

type client interface {
	// cycle acquires and releases a lock. The context limits the acquisition. A loss is reported as errLost.
	cycle(ctx context.Context, name string) error
	close()
}

var (
	traffic  = os.Args[1]
	deadline time.Duration
	clients  []client

	serial, started, completed, failed, lost, probed atomic.Int64
	lastError                                        atomic.Value
	isLooping                                        atomic.Bool
)

func main() {
	var err error
	deadline, err = time.ParseDuration(os.Args[2] + "ms")
	check(err)
	for traffic != "short-lived" && len(clients) < longLivedClients {
		clients = append(clients, connect())
	}
	lastError.Store("")
	go report()
	commands := map[string]func(){"call": func() { counted() }, "loop": loop, "probe": probe}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var command string
		var count int
		_, err := fmt.Sscan(input.Text(), &command, &count)
		check(err)
		isLooping.Store(command == "loop")
		for i := 0; i < count; i++ {
			go commands[command]()
		}
	}
}

func report() {
	for range time.Tick(100 * time.Millisecond) {
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{
			"atMs": time.Now().UnixMilli(), "completed": completed.Load(), "failed": failed.Load(),
			"started": started.Load(), "lost": lost.Load(), "probed": probed.Load(), "error": lastError.Load(),
		}))
	}
}

func attempt() error {
	n := serial.Add(1)
	name := fmt.Sprintf("load/%d", n)
	if traffic == "hot" {
		name = hotLock
	}
	ctx := context.Background()
	if deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, deadline)
		defer cancel()
	}
	if len(clients) > 0 {
		return clients[n%longLivedClients].cycle(ctx, name)
	}
	own := connect()
	defer own.close()
	return own.cycle(ctx, name)
}

func counted() bool {
	started.Add(1)
	err := attempt()
	if err == nil {
		completed.Add(1)
		return true
	}
	if errors.Is(err, errLost) {
		lost.Add(1)
	}
	lastError.Store(err.Error())
	failed.Add(1)
	return false
}

func loop() {
	for isLooping.Load() {
		if !counted() {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func probe() {
	if attempt() == nil {
		probed.Add(1)
	}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
