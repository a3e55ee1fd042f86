//go:build http

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

const retryDelay = 200 * time.Millisecond

var endpoints = strings.Split(os.Getenv("HOLDFAST_ENDPOINTS"), ",")

type object = map[string]any

type request struct {
	method, path string
	body         object
}

type response struct {
	status   int
	location string
	body     object
}

// A pool has keep-alive connections to the nodes. A request reuses an idle one, or opens another.
type pool struct {
	transport *http.Transport
	// Limits each attempt.
	timeout time.Duration
	// The index of the endpoint to try next.
	current atomic.Int32
}

func newPool(timeout time.Duration) *pool {
	ca, err := os.ReadFile(os.Getenv("HOLDFAST_CA"))
	check(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: config, TLSHandshakeTimeout: 10 * time.Second, MaxIdleConnsPerHost: math.MaxInt}
	return &pool{transport: transport, timeout: timeout}
}

// send follows redirects and retries, as docs/reference/other-languages.md describes. It fails only when ctx ends.
func (p *pool) send(ctx context.Context, r request) (response, error) {
	for {
		index := p.current.Load()
		result, err := p.attempt(ctx, endpoints[index], r)
		switch {
		case err == nil && result.status == http.StatusTemporaryRedirect:
			p.follow(result.location)
			continue
		case err == nil && result.status < 500 && result.body["retryable"] != true:
			return result, nil
		case ctx.Err() != nil:
			return result, ctx.Err()
		case result.status != http.StatusTooManyRequests:
			p.current.CompareAndSwap(index, (index+1)%int32(len(endpoints)))
		}
		delay := retryDelay
		if ms, ok := result.body["retryAfterMs"].(float64); ok {
			delay = time.Duration(ms) * time.Millisecond
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

func (p *pool) follow(location string) {
	for i, endpoint := range endpoints {
		if strings.HasPrefix(location, endpoint+"/") {
			p.current.Store(int32(i))
			return
		}
	}
	// The leader has another address than the endpoints, as with address=aliases.
	p.current.Store((p.current.Load() + 1) % int32(len(endpoints)))
}

func (p *pool) attempt(ctx context.Context, endpoint string, r request) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	payload, err := json.Marshal(r.body)
	check(err)
	outgoing, err := http.NewRequestWithContext(ctx, r.method, endpoint+r.path, bytes.NewReader(payload))
	check(err)
	outgoing.Header.Set("Content-Type", "application/json")
	if token := os.Getenv("HOLDFAST_TOKEN"); token != "" {
		outgoing.Header.Set("Holdfast-Token", token)
	}
	incoming, err := p.transport.RoundTrip(outgoing)
	if err != nil {
		return response{}, err
	}
	defer incoming.Body.Close()
	result := response{status: incoming.StatusCode, location: incoming.Header.Get("Location")}
	body, err := io.ReadAll(incoming.Body)
	if err == nil && len(body) > 0 {
		err = json.Unmarshal(body, &result.body)
	}
	return result, err
}
