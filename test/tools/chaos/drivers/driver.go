// A program for `npm run chaos` that uses src/clients/go. It does what driver.py does.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"example.com/holdfast"
)

type fields = map[string]any

var in, out = json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
var client *holdfast.Client

// now reads the clock that all processes of this machine share, in milliseconds.
func now() float64 {
	const monotonic = 1
	var time syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, monotonic, uintptr(unsafe.Pointer(&time)), 0)
	return float64(time.Nano()) / 1e6
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func work(lock *holdfast.Lock, name, mode string) {
	var read any
	begun := now()
	held := begun
	for left := 1 + rand.Intn(6); left > 0; left-- {
		looked := now()
		if lock.Err() != nil {
			break
		}
		held = looked
		must(out.Encode(fields{"use": fields{"name": name, "mode": mode, "fence": lock.Fence(), "read": read}}))
		var answer struct{ Value any }
		err := in.Decode(&answer)
		if errors.Is(err, io.EOF) {
			_ = lock.Unlock() // Others wait for the lock, and Close would leave it held.
			client.Close()
			os.Exit(0)
		}
		must(err)
		if read == nil {
			read = answer.Value
		} else {
			read = nil
		}
		time.Sleep(time.Duration(rand.Intn(20)) * time.Millisecond)
	}
	must(out.Encode(fields{"held": fields{"name": name, "mode": mode, "fence": lock.Fence(), "from": begun, "to": held}}))
}

func main() {
	ttlMs, err := strconv.Atoi(os.Args[1])
	must(err)
	client, err = holdfast.New(holdfast.Options{TTL: time.Duration(ttlMs) * time.Millisecond, Label: "go"})
	must(err)
	for {
		name, mode, options := os.Args[2+rand.Intn(len(os.Args)-2)], "exclusive", []holdfast.LockOption{}
		if rand.Intn(3) == 0 {
			mode, options = "shared", append(options, holdfast.Shared())
		}
		ctx, stop := context.WithTimeout(context.Background(), 2*time.Second)
		lock, err := client.Lock(ctx, name, options...)
		if err == nil {
			work(lock, name, mode)
			err = lock.Unlock()
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, holdfast.ErrLost) && !errors.Is(err, holdfast.ErrUnavailable) {
			log.Fatal(err)
		}
		stop()
		time.Sleep(time.Duration(rand.Intn(50)) * time.Millisecond)
	}
}
