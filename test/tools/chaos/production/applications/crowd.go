// Many independent Go clients in one process. Each task gets a client of its own, which leads until SIGTERM.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"example.com/holdfast"
)

func lead(stopping context.Context, id, name string) {
	client, err := holdfast.New(holdfast.Options{})
	if err != nil {
		log.Fatal(err)
	}
	err = client.Elect(stopping, name, id, func(ctx context.Context, lock *holdfast.Lock) error {
		fmt.Println(id, "begin", lock.Fence())
		<-ctx.Done()
		fmt.Printf("%s end signaled %q\n", id, context.Cause(ctx))
		return ctx.Err()
	})
	// The ledger accepts this result only after SIGTERM.
	fmt.Printf("%s result closed %q\n", id, fmt.Sprint(err, client.Close()))
}

func main() {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var running sync.RWMutex
	go func() {
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			task := strings.Fields(input.Text())
			running.RLock()
			go func() {
				defer running.RUnlock()
				lead(stopping, task[0], task[2])
			}()
		}
		stop()
	}()
	<-stopping.Done()
	running.Lock()
}
