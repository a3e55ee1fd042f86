// Holds a lock, and exits if it is lost.
package main

import (
	"context"
	"log"

	"example.com/holdfast"
)

func main() {
	client, err := holdfast.New(holdfast.Options{})
	if err != nil {
		log.Fatal(err)
	}
	lock, err := client.Lock(context.Background(), "cron/go")
	if err != nil {
		log.Fatal(err)
	}
	log.Print("holding")
	held := lock.Context(context.Background())
	<-held.Done()
	log.Fatal(context.Cause(held))
}
