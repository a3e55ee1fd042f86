package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"example.com/holdfast"
)

var client *holdfast.Client

func Example() {
	client, err := holdfast.New(holdfast.Options{Label: "report"})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	lock, err := client.Lock(ctx, "nightly")
	if errors.Is(err, holdfast.ErrLocked) {
		log.Print("still held after a minute: ", err)
		return
	} else if err != nil {
		log.Print(err)
		return
	}
	defer lock.Unlock()
	fmt.Println("fencing token", lock.Fence())
}

func ExampleClient_LockAll() {
	lock, err := client.LockAll(context.Background(), []holdfast.Resource{
		{Name: "acct/1"},
		{Name: "rates", Shared: true},
		{Name: "gpus", Permits: 2, Capacity: 8, Slots: true},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock()
	fmt.Println("using GPUs", lock.Slots())
}

func ExampleClient_Once() {
	today := time.Now().Format(time.DateOnly)
	ran, err := client.Once(context.Background(), "invoices", today, func(ctx context.Context, lock *holdfast.Lock) error {
		fmt.Println("sending invoices")
		return nil
	})
	fmt.Println(ran, err)
}

func ExampleClient_Elect() {
	err := client.Elect(context.Background(), "scheduler", "10.0.3.7:8080", func(ctx context.Context, lock *holdfast.Lock) error {
		fmt.Println("leading")
		<-ctx.Done() // Leadership was lost.
		return nil
	})
	log.Print(err)
}

func ExampleNameOf() {
	fmt.Println("customer/" + holdfast.NameOf("a/b c"))
	// Output: customer/a~2Fb~20c
}
