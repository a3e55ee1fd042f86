// Package holdfast is the Go client of Holdfast, a replicated lock service. It offers locks, semaphores, leader election and run-once jobs.
//
//	client, err := holdfast.New(holdfast.Options{Label: "report"})
//	...
//	defer client.Close()
//	lock, err := client.Lock(ctx, "nightly") // waits until the lock is held, or ctx ends
//	...
//	defer lock.Unlock()
//	err = work(lock.Context(ctx)) // this context ends when the lock is lost
//
// Names must be in Unicode normalization form C (NFC), or the cluster rejects them. The standard library cannot normalize, so pass names
// that may be decomposed, such as file names on macOS, through norm.NFC.String of golang.org/x/text/unicode/norm.
//
// All locks of a client share one session, which the client renews. Clients and locks are safe for concurrent use.
package holdfast

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// Options configures a client. All fields are optional.
type Options struct {
	// Endpoints are node addresses. One is enough, because the client discovers the others. Default: the comma-separated list in
	// HOLDFAST_ENDPOINTS, or else local ports 7400 to 7402. With a token or a CA, an address without a scheme uses HTTPS. An address may
	// be that of a load balancer, and may have a path prefix.
	Endpoints []string
	// Token authenticates with a secured cluster. Default: HOLDFAST_TOKEN, or else the content of the file HOLDFAST_TOKEN_FILE.
	Token string
	// TokenFunc supplies the token instead. It is called for the first request, when a node rejects the token, and in the background after
	// two thirds of a JWT's lifetime. Its context ends after 10 s. If it fails, the last token stays in use. If it stalls, it may be called
	// again concurrently.
	TokenFunc func(context.Context) (string, error)
	// CA is the cluster's CA certificate, as a path or as PEM text. Default: HOLDFAST_CA, or else the system's roots.
	CA string
	// TLS configures connections to https:// endpoints. Its RootCAs, if set, take precedence over CA.
	TLS *tls.Config
	// Label identifies this client to waiters and operators. Default: As, or else the program and host names.
	Label string
	// Metadata is shown to clients that this one blocks.
	Metadata map[string]string
	// TTL is how long the session survives without a renewal. Default: a cluster setting, 15 s.
	TTL time.Duration
	// Timeout is how long a call retries while no node responds. It does not limit the wait for a lock. Default: 10 s.
	Timeout time.Duration
	// As makes the client a named holder. All clients that use the same name share their holds, which last until ReleaseAll or until the
	// TTL passes without a running client. Unlock and Close release nothing.
	As string
	// OnEvent is called when a call starts waiting, and when a lock is granted, released or lost. Its context has the values of the one
	// passed to the acquiring call, but is never canceled. OnEvent may be called concurrently.
	OnEvent func(context.Context, Event)
	// OnWaitFailed is like OnEvent, but is called when a call that reported Waiting ends without a grant.
	OnWaitFailed func(context.Context, Event)
	// OnCall is like OnEvent, but is called with the outcome of each acquiring call except Elect, even if it never reached the cluster.
	OnCall func(context.Context, CallEvent)
	// OnState is called when the session enters jeopardy, recovers or is lost. The calls are made in order, on other goroutines.
	OnState func(State)
	// Logger receives lock events at debug level, and losses and retried failures as warnings. By default, only the cluster's
	// warnings about a job, and locks that Close leaves held, are logged, to slog.Default.
	Logger *slog.Logger
}

// Client acquires locks. Create it with New.
type Client struct {
	options Options
	nodes   *nodes
	clock   clock
	states  stateReports
	ctx     context.Context // Ends with Close.
	cancel  context.CancelCauseFunc
	drain   *drain  // Shared with unnamed.
	unnamed *Client // Holds the guard locks of a named holder's run-once jobs. Nil without Options.As.

	turn    chan struct{} // A cancelable mutex for the next two fields.
	session *session
	opening *opening

	mutex   sync.Mutex // Prevents additions to work and running after Close.
	work    sync.WaitGroup
	running int           // The Work functions that have not returned.
	changed chan struct{} // Closed and replaced when one of them returns after Close.
}

// New returns a client. It sends no request until it is first used.
func New(options Options) (*Client, error) {
	if err := errors.Join(checkUTF8("label", options.Label), checkUTF8("holder name", options.As), checkMetadata(options.Metadata)); err != nil {
		return nil, err
	}
	nodes, err := newNodes(options)
	if err != nil {
		return nil, err
	}
	c := clientOn(nodes, newDrain(), options)
	if options.As != "" {
		options.As, options.TTL, options.OnCall, options.OnState = "", 0, nil, nil
		c.unnamed = clientOn(nodes, c.drain, options)
	}
	return c, nil
}

func clientOn(nodes *nodes, drain *drain, options Options) *Client {
	if options.Label == "" && options.As != "" {
		options.Label = labelOf(options.As)
	} else if options.Label == "" {
		options.Label = defaultLabel()
	}
	options.Metadata = merged(nil, options.Metadata)
	c := &Client{options: options, nodes: nodes, clock: clock{start: time.Now()}, turn: make(chan struct{}, 1), changed: make(chan struct{})}
	c.drain, c.states.last = drain, StateHealthy
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c
}

func defaultLabel() string {
	host, _ := os.Hostname()
	return filepath.Base(os.Args[0]) + "@" + host
}

// run starts a goroutine that Close waits for. After Close it starts none, and returns false.
func (c *Client) run(work func()) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.work.Add(1)
	go func() {
		defer c.work.Done()
		work()
	}()
	return true
}

// opening is one attempt to open a session. It runs in the background, so that a caller's deadline cannot undo it.
type opening struct {
	done    chan struct{} // Closed once the other fields are set.
	session *session
	err     error
}

// live returns the current session, opening one if there is none. Concurrent calls share one attempt.
func (c *Client) live(ctx context.Context) (*session, error) {
	s, o, err := c.sessionOrOpening(ctx)
	if o == nil {
		return s, err
	}
	select {
	case <-o.done:
		return o.session, o.err
	case <-ctx.Done():
		if failure := c.nodes.lastFailure.Load(); failure != nil {
			return nil, fmt.Errorf("%w: %w (%w)", ErrUnavailable, *failure, ctx.Err())
		}
		return nil, fmt.Errorf("%w: no session is open yet: %w", ErrUnavailable, ctx.Err())
	}
}

func (c *Client) sessionOrOpening(ctx context.Context) (*session, *opening, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
	}
	switch mismatch := c.nodes.checkNotMixed(); {
	case c.ctx.Err() != nil:
		return nil, nil, ErrClosed
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case mismatch != nil:
		return nil, nil, mismatch
	case c.session != nil && c.session.isLive():
		return c.session, nil, nil
	case c.opening != nil:
		return nil, c.opening, nil
	}
	o := &opening{done: make(chan struct{})}
	if !c.run(func() { c.openInto(o) }) {
		return nil, nil, ErrClosed
	}
	c.opening = o
	return nil, o, nil
}

func (c *Client) openInto(o *opening) {
	o.session, o.err = c.open(c.ctx, c.options.TTL, c.options.Label)
	c.turn <- struct{}{}
	if c.opening = nil; o.err == nil {
		c.session = o.session
	}
	<-c.turn
	close(o.done)
}
