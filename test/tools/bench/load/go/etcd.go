//go:build etcd

package main

import (
	"context"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func connect(endpoints []string, ttl time.Duration) locker {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   endpoints,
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

// With this context, a node without a leader rejects a request at once instead of holding it.
func failoverContext() context.Context { return clientv3.WithRequireLeader(context.Background()) }
