//go:build http

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"net/http"
	"net/http/httptrace"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	renewalInterval = 1500 * time.Millisecond
	// The default of Holdfast's libraries.
	releaseTimeout = 10 * time.Second
)

var (
	errLost = errors.New("the session ended under the lock")
	api     = dialects[os.Args[3]]
)

// An httpClient has no library and no limit on its connections, so excess load queues at the nodes.
type httpClient struct {
	calls, renewals, cleanup *pool
	session                  atomic.Int64
	// Failed calls release their claims one at a time.
	cleaning sync.Mutex
}

func connect() client {
	c := &httpClient{calls: newPool(30 * time.Second), renewals: newPool(3 * time.Second), cleanup: newPool(releaseTimeout)}
	c.open()
	go func() {
		for range time.Tick(renewalInterval) {
			if renewal, _ := c.renewals.send(context.Background(), api.renew(c.session.Load())); api.hasEnded(renewal) {
				c.open()
			}
		}
	}()
	return c
}

func (c *httpClient) open() {
	session := rand.Int63()
	// If this fails, the next renewal reports that the session has ended.
	_, _ = c.renewals.send(context.Background(), api.open(session))
	c.session.Store(session)
}

func (c *httpClient) cycle(ctx context.Context, name string) error {
	session := c.session.Load()
	var wasSent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { wasSent.Store(true) }})
	err := errorOf(c.calls.send(ctx, api.acquire(session, name)))
	if err == nil {
		err = c.release(session, name)
	}
	if err != nil && wasSent.Load() {
		go func() {
			c.cleaning.Lock()
			defer c.cleaning.Unlock()
			_, _ = c.cleanup.send(context.Background(), api.release(session, name))
		}()
	}
	return err
}

func (c *httpClient) release(session int64, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	result, err := c.calls.send(ctx, api.release(session, name))
	if reason := result.body["reason"]; c.session.Load() != session || (err == nil && reason != nil && reason != "released") {
		return errLost
	}
	return errorOf(result, err)
}

func (c *httpClient) close() {}

func errorOf(result response, err error) error {
	if err == nil && result.status != http.StatusOK {
		return fmt.Errorf("status %d: %v", result.status, result.body)
	}
	return err
}
