package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// EventKind is the type of an Event.
type EventKind string

// A call reports Waiting at most once. Each Granted is followed by exactly one of Released and Lost.
const (
	Waiting  EventKind = "waiting"
	Granted  EventKind = "granted"
	Released EventKind = "released"
	Lost     EventKind = "lost"
	// WaitFailed goes to Options.OnWaitFailed only.
	WaitFailed EventKind = "wait-failed"
)

// Event is passed to Options.OnEvent.
type Event struct {
	Kind   EventKind
	Name   string
	Holder string        // Waiting: the label of the client that blocks the call, if any.
	Fence  int64         // Granted, Released and Lost.
	Waited time.Duration // Granted and WaitFailed: the duration of the call.
	Held   time.Duration // Released and Lost: the time since the grant.
	Err    error         // Lost and WaitFailed: the cause. Released: set if no node has confirmed the release.
}

func (c *Client) emit(ctx context.Context, event Event) {
	ctx = context.WithoutCancel(ctx)
	defer c.recoverFromHook(ctx, "OnEvent")
	if logger := c.options.Logger; logger != nil {
		level, attributes := slog.LevelDebug, []any{"name", event.Name}
		if event.Fence != 0 {
			attributes = append(attributes, "fence", event.Fence)
		}
		if event.Err != nil && event.Kind != WaitFailed {
			level, attributes = slog.LevelWarn, append(attributes, "error", event.Err)
		}
		defer logger.Log(ctx, level, "holdfast: lock "+string(event.Kind), attributes...) // After the hook, because it may block.
	}
	hook := c.options.OnEvent
	if event.Kind == WaitFailed {
		hook = c.options.OnWaitFailed
	}
	if hook == nil {
		return
	}
	hook(ctx, event)
}

// recoverFromHook stops a panic of a hook or log handler, which would leave a granted lock without a caller to unlock it.
func (c *Client) recoverFromHook(ctx context.Context, hook string) {
	if value := recover(); value != nil {
		defer func() { _ = recover() }() // The log handler may be what panics.
		c.loggerOrDefault().ErrorContext(ctx, "holdfast: "+hook+" panicked", "panic", fmt.Sprint(value))
	}
}

func (c *Client) loggerOrDefault() *slog.Logger {
	if c.options.Logger == nil {
		return slog.Default()
	}
	return c.options.Logger
}

// warnVisibly reports a mistake of the application, even without Options.Logger.
func (c *Client) warnVisibly(ctx context.Context, message string, err error) {
	defer c.recoverFromHook(ctx, "Logger")
	c.loggerOrDefault().WarnContext(ctx, message, "error", err)
}

func (c *Client) warn(ctx context.Context, message string, err error) {
	if c.options.Logger != nil {
		c.warnVisibly(ctx, message, err)
	}
}

// announce reports the grant, and arranges for a loss to be reported on a goroutine of its own, where a slow hook delays no renewal.
func (l *Lock) announce(ctx context.Context, waited time.Duration) {
	c := l.session.client
	if c.options.OnEvent == nil && c.options.Logger == nil {
		return
	}
	l.callerCtx, l.grantedAt = ctx, time.Now()
	c.emit(ctx, Event{Kind: Granted, Name: l.name, Fence: l.fence, Waited: waited})
	context.AfterFunc(l.ctx, func() {
		if cause := context.Cause(l.ctx); errors.Is(cause, ErrLost) {
			l.reportEnd(cause)
		}
	})
}

func (l *Lock) reportEnd(err error) {
	if l.callerCtx == nil || l.isEndReported.Swap(true) {
		return
	}
	event := Event{Kind: Released, Name: l.name, Fence: l.fence, Held: time.Since(l.grantedAt), Err: err}
	if errors.Is(err, ErrLost) {
		event.Kind = Lost
	}
	l.session.client.emit(l.callerCtx, event)
}
