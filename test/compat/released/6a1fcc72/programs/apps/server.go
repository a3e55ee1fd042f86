// A net/http service that ships orders. Its elected leader sends each day's invoices once.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"example.com/holdfast"
)

type shop struct{ client *holdfast.Client }

func main() {
	client, err := holdfast.New(holdfast.Options{Label: "shop"})
	if err != nil {
		log.Fatal(err)
	}
	s := shop{client}
	http.HandleFunc("/orders/", s.ship)
	go func() {
		if err := client.Elect(context.Background(), "leader", "", s.lead); !errors.Is(err, holdfast.ErrClosed) {
			log.Fatal(err)
		}
	}()
	if err := serve(&http.Server{Addr: "127.0.0.1:" + os.Getenv("PORT")}, client); err != nil {
		log.Fatal(err)
	}
}

func serve(server *http.Server, client *holdfast.Client) error {
	stopping, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	var err error
	select {
	case err = <-failed:
	case <-stopping.Done():
	}
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	return errors.Join(err, server.Shutdown(ctx), client.Shutdown(ctx))
}

func (s shop) ship(w http.ResponseWriter, r *http.Request) {
	order := "orders/" + holdfast.NameOf(strings.TrimPrefix(r.URL.Path, "/orders/"))
	if r.Method != http.MethodPost {
		w.WriteHeader(http.StatusMethodNotAllowed)
	} else if err := s.client.WithLock(r.Context(), order, post(order), holdfast.MaxWait(time.Minute)); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (s shop) lead(ctx context.Context, _ *holdfast.Lock) error {
	for {
		if err := s.sendInvoices(ctx); err != nil && ctx.Err() == nil {
			log.Print("the invoices failed: ", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

func (s shop) sendInvoices(ctx context.Context) error {
	day, err := call(ctx, http.MethodGet, "day")
	if err != nil || day == "" {
		return err
	}
	_, err = s.client.Once(ctx, "invoices", day, func(ctx context.Context, _ *holdfast.Lock) error {
		for customer := 0; customer < 10; customer++ {
			send := post(fmt.Sprintf("invoices/%s/%d", day, customer))
			if err := s.client.WithLock(ctx, "customers/"+holdfast.NameOf(strconv.Itoa(customer)), send); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

func post(path string) holdfast.Work {
	return func(ctx context.Context, lock *holdfast.Lock) error {
		_, err := call(ctx, http.MethodPost, fmt.Sprint(path, "?fence=", lock.Fence()))
		return err
	}
}

func call(ctx context.Context, method, path string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, os.Getenv("BACKEND_URL")+"/"+path, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", path, response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
