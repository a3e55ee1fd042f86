//go:build etcd

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func connect(endpoints []string, ttl time.Duration) locker {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   endpoints,
		TLS:         tlsFor(endpoints[0]),
		DialTimeout: 10 * time.Second,
		// Lets the client drop a silent node. gRPC does not allow a shorter interval.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: time.Second,
	})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(int(ttl.Seconds())))
	check(err)
	return func(ctx context.Context, name string) (operation, error) {
		mutex := concurrency.NewMutex(session, name)
		return mutex.Unlock, mutex.Lock(ctx)
	}
}

func tlsFor(endpoint string) *tls.Config {
	if !strings.HasPrefix(endpoint, "https:") {
		return nil
	}
	ca, err := os.ReadFile(os.Getenv("HOLDFAST_CA"))
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: roots}
}

// With this context, a node without a leader rejects a request at once instead of holding it.
func failoverContext() context.Context { return clientv3.WithRequireLeader(context.Background()) }
