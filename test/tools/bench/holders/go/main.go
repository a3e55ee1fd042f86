// Clients of the Go library. See ../../testbed/holders.ts for the protocol.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"example.com/holdfast"
)

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		command, name, _ := strings.Cut(input.Text(), " ")
		go func() {
			if command == "ping" {
				fmt.Println("pong", name)
			} else if err := handle(context.Background(), command, name); err != nil {
				fmt.Println("error", name, err)
			}
		}()
	}
}

func handle(ctx context.Context, command, name string) error {
	client, err := holdfast.New(holdfast.Options{})
	if err != nil {
		return err
	}
	if command == "elect" {
		return client.Elect(ctx, name, "", work)
	}
	lock, err := client.Lock(ctx, name)
	if err != nil {
		return err
	}
	// Both return the loss, which work prints.
	_ = work(lock.Context(ctx), lock)
	_ = lock.Unlock()
	return nil
}

func work(ctx context.Context, lock *holdfast.Lock) error {
	fmt.Println("held", lock.Name())
	<-ctx.Done()
	fmt.Println("lost", lock.Name(), lock.Err())
	return ctx.Err()
}
