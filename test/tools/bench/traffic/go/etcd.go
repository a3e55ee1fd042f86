//go:build etcd

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

// Both are the defaults of Holdfast's libraries.
const (
	ttlSeconds     = 15
	releaseTimeout = 10 * time.Second
)

var errLost = errors.New("the session ended under the lock")

// A gate is a mutex whose wait can be canceled.
type gate chan struct{}

func (g gate) enter(ctx context.Context) error {
	select {
	case g <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g gate) leave() { <-g }

type etcdClient struct {
	inner   *clientv3.Client
	session *concurrency.Session
	// Guards session.
	opening gate
	// etcd's mutex does not exclude the callers of one session from each other.
	hot gate
}

var (
	roots     = x509.NewCertPool()
	rootsOnce sync.Once
)

func connect() client {
	rootsOnce.Do(func() {
		ca, err := os.ReadFile(os.Getenv("HOLDFAST_CA"))
		check(err)
		roots.AppendCertsFromPEM(ca)
	})
	endpoints := strings.Split(os.Getenv("HOLDFAST_ENDPOINTS"), ",")
	inner, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: &tls.Config{RootCAs: roots}})
	check(err)
	return &etcdClient{inner: inner, opening: make(gate, 1), hot: make(gate, 1)}
}

func (c *etcdClient) cycle(ctx context.Context, name string) error {
	if name == hotLock {
		if err := c.hot.enter(ctx); err != nil {
			return err
		}
		defer c.hot.leave()
	}
	session, err := c.liveSession(ctx)
	if err != nil {
		return err
	}
	mutex := concurrency.NewMutex(session, name)
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	releasing, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if err := mutex.Unlock(releasing); !hasEnded(session) {
		return err
	}
	return errLost
}

// liveSession replaces a session that has ended, as Holdfast's libraries do.
func (c *etcdClient) liveSession(ctx context.Context) (*concurrency.Session, error) {
	if err := c.opening.enter(ctx); err != nil {
		return nil, err
	}
	defer c.opening.leave()
	if c.session != nil && !hasEnded(c.session) {
		return c.session, nil
	}
	// NewSession would use one context for both the grant and the renewals.
	lease, err := c.inner.Grant(ctx, ttlSeconds)
	if err == nil {
		c.session, err = concurrency.NewSession(c.inner, concurrency.WithLease(lease.ID), concurrency.WithTTL(ttlSeconds))
	}
	return c.session, err
}

func hasEnded(session *concurrency.Session) bool {
	select {
	case <-session.Done():
		return true
	default:
		return false
	}
}

func (c *etcdClient) close() {
	if c.session != nil {
		_ = c.session.Close()
	}
	_ = c.inner.Close()
}
