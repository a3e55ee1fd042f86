// Clients of etcd. See ../../testbed/holders.ts for the protocol.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const retryDelay = 200 * time.Millisecond

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		command, name, _ := strings.Cut(input.Text(), " ")
		go handle(command, name)
	}
}

func handle(command, name string) {
	switch command {
	case "ping":
		fmt.Println("pong", name)
	case "probe":
		probe(name)
	case "hold":
		if err := hold(connect(), name); err != nil {
			fmt.Println("error", name, err)
		}
	case "elect":
		for client := connect(); ; time.Sleep(retryDelay) {
			_ = hold(client, name)
		}
	}
}

func connect() *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(os.Getenv("HOLDFAST_ENDPOINTS"), ",")}
	if strings.HasPrefix(config.Endpoints[0], "https:") {
		ca, err := os.ReadFile(os.Getenv("HOLDFAST_CA"))
		if err != nil {
			panic(err)
		}
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(ca)
	}
	client, err := clientv3.New(config)
	if err != nil {
		panic(err)
	}
	return client
}

func hold(client *clientv3.Client, name string) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(15))
	if err != nil {
		return err
	}
	defer session.Close()
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-session.Done()
		cancel()
	}()
	if err := concurrency.NewMutex(session, name).Lock(ctx); err != nil {
		return err
	}
	fmt.Println("held", name)
	<-ctx.Done()
	fmt.Println("lost", name, "the session is done")
	return nil
}

var (
	probeSession *concurrency.Session
	probeOnce    sync.Once
)

func probe(name string) {
	probeOnce.Do(func() {
		for client := connect(); probeSession == nil; {
			probeSession, _ = concurrency.NewSession(client)
		}
	})
	mutex := concurrency.NewMutex(probeSession, name)
	for mutex.Lock(context.Background()) != nil {
		time.Sleep(retryDelay)
	}
	fmt.Println("held", name)
	_ = mutex.Unlock(context.Background())
}
