package holdfast

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	tokenFuncTimeout = 10 * time.Second
	// unverifiedPause is how long the last accepted JWT goes first, after a node could not verify the current one.
	unverifiedPause = 5 * time.Second
)

// tokens is guarded by the transport's credentials mutex.
type tokens struct {
	token        string
	accepted     string    // The last token that a node accepted.
	unverified   string    // The last JWT whose key a node did not have,
	unverifiedAt time.Time // and when.
	refreshAt    time.Time // Zero unless tokenFunc has supplied a JWT that expires.
	call         *tokenCall
}

// tokenCall is a call of Options.TokenFunc, on a goroutine of its own.
type tokenCall struct {
	stalledAt time.Time     // From then on, a request that needs a token starts another call.
	done      chan struct{} // Closed once err is set.
	err       error
}

// suppliedToken returns the current token. If that is still the stale one, it first waits for Options.TokenFunc, up to the timeout.
func (t *transport) suppliedToken(ctx context.Context, stale string, timeout time.Duration) (string, error) {
	timeout = min(timeout, tokenFuncTimeout)
	t.credentials.Lock()
	token, now := t.token, time.Now()
	if token == stale && (t.call == nil || now.After(t.call.stalledAt)) {
		t.startCall(ctx, timeout)
	} else if token != stale && !t.refreshAt.IsZero() && now.After(t.refreshAt) {
		t.startCall(ctx, time.Second) // A rejected renewal must not wait long behind a refresh that has stalled.
	}
	call := t.call
	t.credentials.Unlock()
	if token != stale {
		return token, nil
	}
	if !sleepUnless(ctx, timeout, call.done) {
		return stale, context.Cause(ctx)
	}
	t.credentials.Lock()
	defer t.credentials.Unlock()
	if t.token != stale {
		return t.token, nil
	}
	select {
	case <-call.done:
		return stale, call.err
	default:
		return stale, fmt.Errorf("%w: Options.TokenFunc did not return within %v", ErrUnavailable, timeout)
	}
}

// startCall requires the credentials mutex. A late result still counts, unless another call has replaced the token.
func (t *transport) startCall(ctx context.Context, stalledAfter time.Duration) {
	call, before := &tokenCall{stalledAt: time.Now().Add(stalledAfter), done: make(chan struct{})}, t.token
	if t.call = call; !t.refreshAt.IsZero() {
		t.refreshAt = time.Now().Add(tokenFuncTimeout)
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tokenFuncTimeout)
		defer cancel()
		token, err := t.tokenFunc(ctx)
		if err != nil {
			call.err = fmt.Errorf("Options.TokenFunc: %w", err)
		}
		t.credentials.Lock()
		defer t.credentials.Unlock()
		if err == nil && t.token == before {
			t.token = strings.TrimSpace(token)
		}
		if t.refreshAt = refreshTimeOf(t.token); t.call == call {
			t.call = nil
		}
		close(call.done)
	}()
}

// refreshTimeOf returns the time after two thirds of a JWT's remaining life, or zero for a token without an expiry.
func refreshTimeOf(token string) time.Time {
	var claims struct{ Exp float64 }
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp <= 0 || claims.Exp > 1e11 {
		return time.Time{}
	}
	left := time.Until(time.Unix(int64(claims.Exp), 0))
	if left <= 0 { // The issuer is down, or this machine's clock is ahead.
		return time.Now().Add(tokenFuncTimeout)
	}
	return time.Now().Add(max(left/3*2, time.Second))
}

// sendAuthenticated sends the request with the current token, or with the last accepted one if the node cannot verify that. The choice is
// made per request, because nodes accept an expired JWT for renewals but not for acquires.
func (t *transport) sendAuthenticated(r request, send func(token string) (response, error)) (result response, err error) {
	if t.tokenFile != "" && r.isBackground() {
		t.tokenReads.run(t.readToken)
	} else {
		_ = t.readToken()
	}
	t.credentials.Lock()
	known := t.tokens
	t.credentials.Unlock()
	defer func() { result.token = known.token }()
	hasFallback := known.accepted != "" && known.accepted != known.token
	if hasFallback && known.unverified == known.token && time.Since(known.unverifiedAt) < unverifiedPause {
		if result, err = send(known.accepted); result.status != http.StatusUnauthorized {
			return result, err
		}
		hasFallback = false
	}
	result, err = send(known.token)
	t.credentials.Lock()
	if result.Reason == "jwt-key" {
		t.unverified, t.unverifiedAt = known.token, time.Now()
	} else if result.node != "" && result.status < 300 && t.token == known.token && !strings.HasPrefix(r.path, "/v1/cluster") {
		t.accepted = known.token
	}
	t.credentials.Unlock()
	if hasFallback && result.Reason == "jwt-key" {
		if older, err := send(known.accepted); older.status != http.StatusUnauthorized {
			return older, err
		}
	}
	return result, err
}
