package fencing

import (
	"encoding/json"
	"errors"
	"net/http"
)

// Header carries the sequencer in requests to a Handler.
const Header = "Holdfast-Sequencer"

var statuses = map[string]int{
	"missing": 428, "malformed": 400, "other-lock": 403, "other-cluster": 403, "unordered": 403, "stale": 409, "unknown": 503,
}

// Handler runs next under Use, and responds to rejected requests with a problem document (RFC 9457). nameOf returns the lock that protects
// a request's data.
func (g *Guard) Handler(nameOf func(*http.Request) string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := g.Use(r.Context(), nameOf(r), r.Header.Get(Header), func() error {
			next.ServeHTTP(w, r)
			return nil
		})
		if err == nil {
			return
		}
		rejection := &Error{"unknown", "Cannot check the fencing token, because the store of high-water marks is unavailable. Retry later."}
		errors.As(err, &rejection)
		status := statuses[rejection.Code]
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(map[string]any{
			"type": "urn:holdfast:fence:" + rejection.Code, "title": "Fencing check failed", "status": status,
			"detail": rejection.Detail, "code": rejection.Code, "retryable": status == http.StatusServiceUnavailable,
		})
	})
}
