//go:build !etcd

package main

import (
	"context"
	"time"

	"example.com/holdfast"
)

func connect(endpoints []string, ttl time.Duration) locker {
	options := holdfast.Options{TTL: ttl}
	for _, endpoint := range endpoints {
		options.Endpoints = append(options.Endpoints, "http://"+endpoint)
	}
	client, err := holdfast.New(options)
	check(err)
	return func(ctx context.Context, name string) (operation, error) {
		lock, err := client.Lock(ctx, name)
		return func(context.Context) error { return lock.Unlock() }, err
	}
}

func failoverContext() context.Context { return context.Background() }
