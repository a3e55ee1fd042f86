//go:build !etcd && !http

package main

import (
	"context"

	"example.com/holdfast"
)

var errLost = holdfast.ErrLost

type holdfastClient struct{ *holdfast.Client }

func connect() client {
	inner, err := holdfast.New(holdfast.Options{})
	check(err)
	return holdfastClient{inner}
}

func (c holdfastClient) cycle(ctx context.Context, name string) error {
	lock, err := c.Lock(ctx, name)
	if err != nil {
		return err
	}
	return lock.Unlock()
}

func (c holdfastClient) close() { _ = c.Close() }
