package main

import (
	"context"
	"fmt"
	"log"

	"example.com/holdfast"
)

func main() {
	ctx := context.Background()
	client, err := holdfast.New(holdfast.Options{Label: "report"})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	lock, err := client.Lock(ctx, "nightly") // waits until the lock is held, or ctx ends
	if err != nil {
		log.Fatal(err)
	}
	report(lock.Context(ctx), lock.Fence()) // this context is cancelled when the lock is lost
	if err := lock.Unlock(); err != nil {
		log.Print(err) // the lock was lost, or the cluster is unreachable
	}
}

func report(ctx context.Context, fence int64) {
	fmt.Println("held, fence", fence)
}
