// The shop's endpoint that charges a customer: POST /customers/{id}.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"example.com/holdfast"
)

func handle(ctx context.Context, client *holdfast.Client, id string) int {
	err := client.WithLock(ctx, "customers/"+holdfast.NameOf(id), func(ctx context.Context, lock *holdfast.Lock) error {
		return charge(ctx, id, lock.Fence())
	}, holdfast.MaxWait(500*time.Millisecond))
	switch {
	case err == nil:
		return http.StatusOK
	case errors.Is(err, holdfast.ErrLocked): // Another request has this customer.
		return http.StatusConflict
	case errors.Is(err, holdfast.ErrUnavailable), errors.Is(err, holdfast.ErrLost):
		return http.StatusServiceUnavailable
	}
	log.Print(err)
	return http.StatusInternalServerError
}

func charge(ctx context.Context, id string, fence int64) error {
	url := fmt.Sprintf("%s/charges/%s?fence=%d", os.Getenv("BACKEND_URL"), holdfast.NameOf(id), fence)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the charge failed: %s", response.Status)
	}
	return nil
}

func main() {
	client, err := holdfast.New(holdfast.Options{Label: "shop"})
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/customers/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.NotFound(w, r)
			return
		}
		w.WriteHeader(handle(r.Context(), client, strings.TrimPrefix(r.URL.Path, "/customers/")))
	})
	server := &http.Server{Addr: "127.0.0.1:" + os.Getenv("PORT")}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	stopping, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	<-stopping.Done()
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	if err := errors.Join(server.Shutdown(ctx), client.Shutdown(ctx)); err != nil {
		log.Print(err)
	}
}
