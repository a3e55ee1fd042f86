//go:build !etcd

package main

import (
	"context"
	"time"

	"example.com/holdfast"
)

func connect(endpoints []string, ttl time.Duration) locker {
	client, err := holdfast.New(holdfast.Options{Endpoints: endpoints, TTL: ttl})
	check(err)
	return func(ctx context.Context, name string) (operation, error) {
		lock, err := client.Lock(ctx, name)
		return func(context.Context) error { return lock.Unlock() }, err
	}
}

func failoverContext() context.Context { return context.Background() }
