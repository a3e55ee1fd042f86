// Holds its own lock while it waits for the gate. Fails if it loses the lock.
package main

import (
	"context"
	"log"

	"example.com/holdfast"
)

func main() {
	client, err := holdfast.New(holdfast.Options{})
	check(err)
	own, err := client.Lock(context.Background(), "app/go")
	check(err)
	gate, err := client.Lock(context.Background(), "app/gate")
	check(err)
	check(gate.Unlock())
	check(own.Unlock())
	client.Close()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
