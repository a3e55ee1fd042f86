// Package holdfasttest starts a Holdfast cluster for a test, or fakes a lock without one.
package holdfasttest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"example.com/holdfast"
)

const (
	startTimeout = time.Minute
	stopTimeout  = 10 * time.Second
	// peerOffset is the distance between a node's HTTP port and its peer port in `holdfast dev`.
	peerOffset = 10
)

// Cluster is a running single-node cluster.
type Cluster struct {
	Endpoints []string
}

// Start runs `holdfast dev` on loopback with a temporary data directory, and stops it when the test ends. It uses the executable in
// HOLDFAST_BIN, or else `holdfast` on the PATH.
func Start(t testing.TB) *Cluster {
	t.Helper()
	port, err := freePort()
	if err != nil {
		t.Fatalf("holdfasttest: %v", err)
	}
	command := exec.Command(program(), "dev", "--nodes", "1", "--port", strconv.Itoa(port), "--data", t.TempDir(), "--output", "json")
	var stderr bytes.Buffer
	command.Stderr, command.WaitDelay = &stderr, stopTimeout
	stdout, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatalf("holdfasttest: %v; install Holdfast, or set HOLDFAST_BIN", err)
	}
	ready := make(chan bool, 1)
	go func() {
		ready <- awaitReady(stdout)
		_, _ = io.Copy(io.Discard, stdout)
	}()
	timer := time.NewTimer(startTimeout)
	defer timer.Stop()
	select {
	case isReady := <-ready:
		if isReady {
			t.Cleanup(func() { stop(command) })
			return &Cluster{Endpoints: []string{fmt.Sprintf("http://127.0.0.1:%d", port)}}
		}
	case <-timer.C:
	}
	stop(command)
	t.Fatalf("holdfasttest: `holdfast dev` did not become ready: %s", &stderr)
	return nil
}

// Client returns a client of the cluster, which is closed when the test ends. It overrides options.Endpoints.
func (c *Cluster) Client(t testing.TB, options holdfast.Options) *holdfast.Client {
	t.Helper()
	options.Endpoints = c.Endpoints
	client, err := holdfast.New(options)
	if err != nil {
		t.Fatalf("holdfasttest: %v", err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// Revoke force-unlocks all holds of a lock or semaphore, as an operator would. A holder notices the loss with its next renewal, within a
// third of its TTL.
func (c *Cluster) Revoke(t testing.TB, name string) {
	t.Helper()
	holders, err := c.Client(t, holdfast.Options{}).Holders(context.Background(), name)
	if err != nil || len(holders) == 0 {
		t.Fatalf("holdfasttest: found no holder of %q: %v", name, err)
	}
	for _, holder := range holders {
		fence := strconv.FormatInt(holder.Fence, 10)
		command := exec.Command(program(), "revoke", "--endpoint", c.Endpoints[0], "--fence", fence, "--reason", "revoked by a test", "--", name)
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("holdfasttest: %v: %s", err, output)
		}
	}
}

// SetCapacity sets a semaphore's capacity, as an operator would.
func (c *Cluster) SetCapacity(t testing.TB, name string, capacity int) {
	t.Helper()
	if err := c.Client(t, holdfast.Options{}).SetCapacity(context.Background(), name, capacity); err != nil {
		t.Fatalf("holdfasttest: %v", err)
	}
}

func program() string {
	if path := os.Getenv("HOLDFAST_BIN"); path != "" {
		return path
	}
	return "holdfast"
}

func awaitReady(output io.Reader) bool {
	for lines := json.NewDecoder(output); ; {
		var line struct{ Event string }
		if err := lines.Decode(&line); err != nil || line.Event == "ready" {
			return err == nil
		}
	}
}

// stop interrupts the process first, so that it stops its node.
func stop(command *exec.Cmd) {
	if command.Process.Signal(os.Interrupt) != nil {
		_ = command.Process.Kill()
	}
	timer := time.AfterFunc(stopTimeout, func() { _ = command.Process.Kill() })
	defer timer.Stop()
	_ = command.Wait()
}

// freePort chooses below the ephemeral range, where no outgoing connection can take the port before the node binds it.
func freePort() (int, error) {
	for attempt := 0; attempt < 100; attempt++ {
		if port := 10_000 + rand.Intn(20_000); isFree(port) && isFree(port+peerOffset) {
			return port, nil
		}
	}
	return 0, errors.New("no free port on 127.0.0.1")
}

func isFree(port int) bool {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	return err == nil && listener.Close() == nil
}
