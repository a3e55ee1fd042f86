// Package holdfast takes locks and semaphores of a Holdfast cluster. The client is this one file: copy it into a folder "holdfast" of your
// project. It needs Go 1.21 or newer and only the standard library.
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
// All locks of a client share one session, which the client renews. Clients and locks may be used by several goroutines at the same time.
package holdfast

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"
)

// Errors that errors.Is finds in what this package returns.
var (
	// ErrLocked: somebody else has the lock or the permits.
	ErrLocked = errors.New("the lock is not free")
	// ErrLost: the lock was held, but it can no longer be relied on. The work under it may have run unprotected.
	ErrLost = errors.New("lock lost")
	// ErrUnavailable: no node did what was asked. The same call may succeed later.
	ErrUnavailable = errors.New("no Holdfast node did it")
	// ErrClosed: the client was closed. Create another one.
	ErrClosed = errors.New("the Holdfast client was closed")
)

// Error is a refusal of the cluster.
type Error struct {
	Code   string // As in docs/reference/errors.md.
	Detail string
	Holder string // The label of the client that has the lock, if it was not free.
	cause  error
}

func (e *Error) Error() string { return e.Detail }

// Is makes errors.Is(err, ErrLocked) true if the lock was not free.
func (e *Error) Is(target error) bool {
	return target == ErrLocked && (e.Code == "locked" || e.Code == "wait-timeout")
}

// Unwrap returns the error of the context that ended the wait, if one did.
func (e *Error) Unwrap() error { return e.cause }

// checkUTF8 rejects a string that encoding/json would silently alter, by replacing its invalid bytes with U+FFFD.
func checkUTF8(what, value string) error {
	if utf8.ValidString(value) {
		return nil
	}
	return &Error{Code: "invalid", Detail: "The " + what + " must be valid UTF-8."}
}

// Options of a client. None of them is required.
type Options struct {
	// Endpoints are the addresses of nodes. One is enough, because the client learns the others. Default: HOLDFAST_ENDPOINTS, with commas
	// between them, or else the ports 7400, 7401 and 7402 of this machine.
	Endpoints []string
	// Token is for closed clusters. Default: HOLDFAST_TOKEN, or else the content of the file HOLDFAST_TOKEN_FILE.
	Token string
	// CA is the file with the cluster's authority. Default: HOLDFAST_CA, or else the authorities of the system.
	CA string
	// Label is what clients see that wait behind this one. Default: the names of the program and the machine.
	Label string
	// TTL is how long the locks stay closed after the program has died. Default: a setting of the cluster, 15 s.
	TTL time.Duration
	// Timeout is how long a call goes on while no node answers. Default: 10 s.
	Timeout time.Duration
}

// Client takes locks. Create it with New.
type Client struct {
	nodes   nodes
	facts   map[string]any // The label and the TTL, which are sent with each new session.
	clock   clock
	ctx     context.Context // Ends with Close.
	cancel  context.CancelCauseFunc
	turn    chan struct{} // Has room for the one goroutine that uses session.
	session *session
	mutex   sync.Mutex // So that nothing is added to work after Close.
	work    sync.WaitGroup
}

// New returns a client. It sends no request before the first lock.
func New(options Options) (*Client, error) {
	if err := checkUTF8("label", options.Label); err != nil {
		return nil, err
	}
	c := &Client{clock: clock{start: time.Now()}, turn: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	if options.Label == "" {
		host, _ := os.Hostname()
		options.Label = filepath.Base(os.Args[0]) + "@" + host
	}
	c.facts = map[string]any{"label": options.Label}
	if options.TTL != 0 {
		c.facts["ttlMs"] = options.TTL.Milliseconds()
	}
	if err := c.nodes.prepare(options); err != nil {
		return nil, err
	}
	return c, nil
}

// LockOption changes what Lock and TryLock ask for.
type LockOption func(wish)

// wish is the body of an acquire.
type wish map[string]any

// Shared asks for a lock that others may share. Those who ask without it wait until nobody has it.
func Shared() LockOption {
	return func(body wish) { body["mode"] = "shared" }
}

// Permits asks for permits of the semaphore of that name. It is created with this capacity if it does not exist. A capacity of 0 takes the
// semaphore as it is.
func Permits(count, capacity int) LockOption {
	return func(body wish) {
		body["semaphore"], body["permits"] = body["lock"], count
		delete(body, "lock")
		if capacity > 0 {
			body["capacity"] = capacity
		}
	}
}

// MinHold keeps the lock closed for so long after the grant, however soon it is unlocked. It is for jobs that several machines start at nearly
// the same time.
func MinHold(least time.Duration) LockOption {
	return func(body wish) { body["minHoldMs"] = least.Milliseconds() }
}

// Lock waits until the lock is held. If ctx ends first, the client leaves the queue, and the error says who has the lock. As with sync.Mutex,
// a goroutine that takes the same lock twice waits for itself. Each waiting call has a connection of its own.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	return c.acquire(ctx, name, 24*time.Hour, options)
}

// TryLock does not wait for others. If the lock is not free, the error is an ErrLocked that says who has it.
func (c *Client) TryLock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	return c.acquire(ctx, name, 0, options)
}

func (c *Client) acquire(ctx context.Context, name string, wait time.Duration, options []LockOption) (*Lock, error) {
	if err := checkUTF8("name", name); err != nil {
		return nil, err
	}
	body := wish{"lock": name, "pollMs": 0}
	for _, option := range options {
		option(body)
	}
	for {
		s, err := c.live(ctx)
		if err != nil {
			return nil, err
		}
		body["waitMs"] = wait.Milliseconds()
		lock, err := s.take(ctx, name, body)
		var refusal *Error
		errors.As(err, &refusal)
		switch {
		case err == nil:
			return lock, nil
		case ctx.Err() != nil || c.ctx.Err() != nil:
			return nil, err
		case s.ctx.Err() != nil:
			// The session ended meanwhile. A new one asks again.
		case refusal == nil:
			return nil, err
		case strings.HasPrefix(refusal.Code, "session-"):
			s.end(err)
		case refusal.Code == "cancelled" || refusal.Code == "claim-ended" || refusal.Code == "wait-timeout":
			// The cluster ended the claim, because a connection broke or the longest wait was over.
		case refusal.Code == "invalid" && strings.Contains(refusal.Detail, "waitMs"):
			cluster, err := c.nodes.ask(ctx, request{method: "GET", path: "/v1/cluster"})
			longest := time.Duration(cluster.Settings.WaitMsMax) * time.Millisecond
			if err != nil || longest >= wait {
				return nil, refusal
			}
			wait = longest
		default:
			return nil, err
		}
	}
}

// live returns the session, or opens one.
func (c *Client) live(ctx context.Context) (*session, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c.ctx.Err() != nil {
		return nil, ErrClosed
	}
	if c.session != nil && c.session.look() > 0 {
		return c.session, nil
	}
	ctx, stop := joined(ctx, c.ctx)
	defer stop()
	if err := c.nodes.check(ctx); err != nil {
		return nil, err
	}
	s := &session{client: c, id: newID(), wake: make(chan struct{}, 1), locks: map[string]*Lock{}}
	s.ctx, s.cancel = context.WithCancelCause(c.ctx)
	body := map[string]any{}
	for key, value := range c.facts {
		body[key] = value
	}
	open := func() (time.Duration, answer, error) {
		body["sessionId"] = s.id
		sent := c.clock.now()
		opened, err := c.nodes.ask(ctx, request{method: "POST", path: "/v1/sessions", body: body})
		return sent, opened, err
	}
	sent, opened, err := open()
	for refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Code == "session-expired"; {
		// An earlier attempt has opened the session. No answer came, and it is over by now.
		s.id = newID()
		sent, opened, err = open()
	}
	if err != nil {
		s.cancel(err)
		return nil, err
	}
	s.until, s.trouble = sent+milliseconds(opened.LeaseMs), errStoodStill
	c.run(s.watch)
	c.run(func() { s.keep(milliseconds(opened.RenewAfterMs)) })
	c.session = s
	return s, nil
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

// Close gives back everything that the client holds. If no node does it within two seconds, the locks open when their lease is over.
func (c *Client) Close() error {
	c.mutex.Lock()
	c.cancel(ErrClosed)
	c.mutex.Unlock()
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	var err error
	if s := c.session; s != nil {
		c.session = nil
		path := "/v1/sessions/" + s.id
		_, err = c.nodes.ask(context.Background(), request{method: "DELETE", path: path, timeout: 2 * time.Second})
		if isOver(err) {
			err = nil
		}
	}
	c.work.Wait()
	c.nodes.http.CloseIdleConnections()
	return err
}

// Lock is a lock or permits of a semaphore that this program holds.
type Lock struct {
	name, claim string
	sequencer   string
	fence       int64
	session     *session
	ctx         context.Context // Ends when the lock is lost or unlocked, and with the session.
	cancel      context.CancelCauseFunc
	until       time.Duration // When an operator takes it back, or 0. The mutex of the session guards this, why and note.
	why         string
	note        string
	writing     sync.Mutex // Is held during a write of the note, and guards revision.
	revision    int64      // The newest that is known of the claim.
	unlock      sync.Once
	unlocked    chan struct{} // Closed when result is known.
	result      error
}

// Fence is higher with every grant. Send it with each write that the lock protects, so that the storage can refuse a holder that was late.
func (l *Lock) Fence() int64 { return l.fence }

// Sequencer is a text that names this grant. A resource can ask the cluster whether it is current.
func (l *Lock) Sequencer() string { return l.sequencer }

// Note is the text that the last holder of the lock left for this one, and after Write the new text.
func (l *Lock) Note() string {
	l.session.mutex.Lock()
	defer l.session.mutex.Unlock()
	return l.note
}

// Write replaces the note of the lock, which the next holder gets. An empty text removes it. The cluster refuses it for shared locks and for
// permits. If the lock was lost, Write returns an ErrLost. The note must be valid UTF-8.
func (l *Lock) Write(text string) error {
	if err := checkUTF8("note", text); err != nil {
		return err
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	for {
		if err := l.Err(); err != nil {
			return err
		}
		r := request{method: "POST", path: "/v1/claims/" + l.claim + ":note", session: l.session.id}
		r.body = map[string]any{"note": text, "seen": l.revision}
		claim, err := l.session.client.nodes.ask(l.ctx, r)
		switch {
		case err == nil:
			l.revision = claim.Revision
			l.session.mutex.Lock()
			l.note = text
			l.session.mutex.Unlock()
			return nil
		case claim.Code == "note-conflict": // The claim has changed otherwise.
			l.revision = claim.Claim.Revision
		case claim.Code == "claim-lost" || claim.Code == "session-expired":
			l.lose(err)
		default:
			return err
		}
	}
}

// Context returns a copy of ctx that also ends when the lock is lost or unlocked. Use it for the work under the lock. context.Cause says why
// it ended.
func (l *Lock) Context(ctx context.Context) context.Context {
	ctx, stop := joined(ctx, l.ctx)
	context.AfterFunc(ctx, stop) // A lock that is held for days must not keep every context that has ended.
	return ctx
}

// Err returns nil while the lock can be relied on. Call it before a step that cannot be undone. It reads the clock, so it is right even when
// the program has just stood still.
func (l *Lock) Err() error {
	l.session.look()
	return context.Cause(l.ctx)
}

// Unlock gives the lock back. If the lock was lost before, it returns that ErrLost. If no node answers, it returns an error, and the client goes
// on trying. A second call does nothing, and returns the same.
func (l *Lock) Unlock() error {
	l.unlock.Do(func() {
		l.result = l.Err()
		l.cancel(fmt.Errorf("%s was unlocked", l.name))
		l.session.forget(l)
		release := func() {
			defer close(l.unlocked)
			if err := l.session.release(l.claim); l.result == nil {
				l.result = err
			}
		}
		if !l.session.client.run(release) {
			close(l.unlocked)
		}
	})
	timer := time.NewTimer(l.session.client.nodes.timeout)
	defer timer.Stop()
	select {
	case <-l.unlocked:
		return l.result
	case <-timer.C:
		return fmt.Errorf("%w: %s is not unlocked yet", ErrUnavailable, l.name)
	}
}

func (l *Lock) lose(why error) { l.cancel(fmt.Errorf("%w: %s: %w", ErrLost, l.name, why)) }

// session is one session of the cluster. One goroutine renews it, and another one watches its deadlines.
type session struct {
	client *Client
	id     string
	ctx    context.Context // Ends with the session.
	cancel context.CancelCauseFunc
	wake   chan struct{} // Tells the watching goroutine of a new deadline.

	mutex   sync.Mutex
	until   time.Duration    // When its lease is over, by the clock of the client.
	trouble error            // Why the last renewal failed.
	locks   map[string]*Lock // By claim: those that are asked for, and those that nobody has unlocked.
}

// errStoodStill is why a lease ends although no renewal has failed.
var errStoodStill = errors.New("the program or its machine stood still")

// isOver is true for the answers that say that a session has ended.
func isOver(err error) bool {
	var refusal *Error
	return errors.As(err, &refusal) && (refusal.Code == "session-expired" || refusal.Code == "not-found")
}

// take asks for a lock, and waits for it if the body says so.
func (s *session) take(ctx context.Context, name string, body wish) (*Lock, error) {
	l := &Lock{name: name, claim: newID(), session: s, unlocked: make(chan struct{})}
	l.ctx, l.cancel = context.WithCancelCause(s.ctx)
	// Before the request, because a renewal may report the end of the hold before the grant arrives.
	s.mutex.Lock()
	s.locks[l.claim] = l
	s.mutex.Unlock()
	asking, stop := joined(ctx, l.ctx)
	defer stop()
	body["claimId"] = l.claim
	claim, err := s.client.nodes.ask(asking, request{method: "POST", path: "/v1/claims", session: s.id, body: body})
	var wait *Error
	for err == nil && claim.State == "waiting" {
		wait = claim.notFree(name, "wait-timeout")
		const held = 20 * time.Second
		path := fmt.Sprintf("/v1/claims/%s?pollMs=%d", l.claim, held.Milliseconds())
		claim, err = s.client.nodes.ask(asking, request{method: "GET", path: path, session: s.id, held: held})
	}
	if err == nil && claim.State == "held" {
		l.fence, l.sequencer = claim.Fence, claim.Resources[0].Sequencer
		l.note, l.revision = claim.Resources[0].Note, claim.Revision
		if err = l.Err(); err == nil {
			return l, nil
		}
	}
	s.forget(l)
	var refusal *Error
	switch {
	case err == nil:
		return nil, claim.notFree(name, claim.Reason)
	case errors.As(err, &refusal) && refusal.Code == "locked":
		return nil, claim.notFree(name, refusal.Code)
	case refusal != nil && refusal.Code != "internal":
		return nil, err
	}
	// The claim may be held by now, or later.
	s.client.run(func() { _ = s.release(l.claim) })
	if ctx.Err() != nil && wait != nil {
		wait.cause = ctx.Err()
		return nil, wait
	}
	return nil, err
}

// release gives a claim back. It goes on until a node has done it, or the session is over.
func (s *session) release(claim string) error {
	path := "/v1/claims/" + claim
	_, err := s.client.nodes.ask(s.ctx, request{method: "DELETE", path: path, session: s.id, timeout: 24 * time.Hour})
	var refusal *Error
	switch {
	case errors.As(err, &refusal):
		return fmt.Errorf("%w: %s", ErrLost, refusal.Detail)
	case err != nil && !errors.Is(err, ErrUnavailable): // The session ended before any node answered.
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

func (s *session) forget(l *Lock) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.locks, l.claim)
}

func (s *session) end(why error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.endAll(why)
}

// endAll is for those who have the mutex.
func (s *session) endAll(why error) {
	for _, l := range s.locks {
		l.lose(why)
	}
	s.cancel(why)
}

// look ends what is over by now. It returns the time until it must be called again, or 0 if the session has ended.
func (s *session) look() time.Duration {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	now := s.client.clock.now()
	if now >= s.until {
		s.endAll(fmt.Errorf("the session was not renewed in time: %w", s.trouble))
	}
	if s.ctx.Err() != nil {
		return 0
	}
	// At most a second, because timers do not count the time in which the machine sleeps.
	next := min(s.until, now+time.Second)
	for _, l := range s.locks {
		if l.until != 0 && now >= l.until {
			l.lose(errors.New(l.why))
		} else if l.until != 0 {
			next = min(next, l.until)
		}
	}
	return next - now
}

// watch reports every loss in time. It sends no requests, so no slow answer can delay it.
func (s *session) watch() {
	for left := s.look(); left > 0; left = s.look() {
		timer := time.NewTimer(left)
		select {
		case <-timer.C:
		case <-s.wake:
		case <-s.ctx.Done():
		}
		timer.Stop()
	}
}

// keep renews the session. Once a minute, it also asks for the addresses of the nodes.
func (s *session) keep(renewAfter time.Duration) {
	var learned time.Time
	var seen int64
	for pause := renewAfter; ; {
		if time.Since(learned) > time.Minute {
			learned = time.Now()
			s.client.run(func() { s.client.nodes.learn(s.ctx) })
		}
		if !sleep(s.ctx, pause) {
			return
		}
		s.mutex.Lock()
		sent := s.client.clock.now()
		timeout := min(s.until-sent, renewAfter)
		s.mutex.Unlock()
		path := "/v1/sessions/" + s.id + ":keepalive"
		renewed, err := s.client.nodes.ask(s.ctx, request{method: "POST", path: path, body: map[string]any{"seen": seen}, timeout: timeout})
		if isOver(err) {
			s.end(err)
			return
		}
		if err != nil { // This does not end the lease. Only the clock does.
			s.mutex.Lock()
			s.trouble = err
			s.mutex.Unlock()
			pause = 200 * time.Millisecond
			continue
		}
		renewAfter = milliseconds(renewed.RenewAfterMs)
		pause = renewAfter
		if s.renewed(sent, renewed) {
			seen = renewed.Revision
		}
	}
}

// renewed takes over what the cluster says about the session. It returns false if somebody here may still work under a lock that has ended.
// The cluster gives such a lock to others when it hears that this end was seen.
func (s *session) renewed(sent time.Duration, a answer) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	// The lease counts from when the request was sent, because the cluster may have received it at once.
	s.until, s.trouble = sent+milliseconds(a.LeaseMs), errStoodStill
	for _, each := range a.Revokes {
		if l := s.locks[each.ClaimID]; l != nil {
			l.until, l.why = sent+milliseconds(each.LeftMs), "an operator took it back ("+each.Reason+")"
		}
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	isSeen := true
	for _, each := range a.Ended {
		if l := s.locks[each.ClaimID]; l != nil {
			l.lose(errors.New("the cluster ended it: " + each.Reason))
			isSeen = false
		}
	}
	return isSeen
}

// nodes sends requests to the cluster.
type nodes struct {
	given     []string
	timeout   time.Duration
	tokenFile string
	caFile    string
	http      http.Client
	isPatient bool
	isChecked bool // Only used while a session is opened.

	mutex    sync.Mutex
	known    []string // The addresses that were given, and those that were learned.
	next     int      // Which of them to ask when leader is empty.
	leader   string
	answered bool // Some node has answered.
	token    string
	roots    *x509.CertPool
}

func (n *nodes) prepare(options Options) error {
	endpoints := options.Endpoints
	if len(endpoints) == 0 {
		endpoints = strings.Split(os.Getenv("HOLDFAST_ENDPOINTS"), ",")
	}
	for _, each := range endpoints {
		if each = strings.TrimSpace(each); each != "" {
			address, err := addressOf(each)
			if err != nil {
				return err
			}
			n.given = append(n.given, address)
		}
	}
	if len(n.given) == 0 { // The nodes that "holdfast dev" starts.
		n.given = []string{"http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402"}
	}
	n.known, n.timeout = n.given, options.Timeout
	n.isPatient = n.timeout != 0 // Its nodes may start at the same time as the program.
	if !n.isPatient {
		n.timeout = 10 * time.Second
	}
	if n.token = strings.TrimSpace(options.Token); n.token == "" {
		n.token = strings.TrimSpace(os.Getenv("HOLDFAST_TOKEN"))
	}
	if n.token == "" {
		n.tokenFile = os.Getenv("HOLDFAST_TOKEN_FILE")
	}
	if n.caFile = options.CA; n.caFile == "" {
		n.caFile = os.Getenv("HOLDFAST_CA")
	}
	if err := n.readToken(); err != nil {
		return err
	}
	if err := n.readCA(); err != nil {
		return err
	}
	n.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	// Without a proxy: locks need the nodes themselves. Nodes close a connection that is idle for 75 s.
	n.http.Transport = &http.Transport{DialTLSContext: n.dialTLS, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 16}
	return nil
}

// readToken is called for every request, because a program may run longer than its token is valid. While the file cannot be read, the last
// token stays in use.
func (n *nodes) readToken() error {
	if n.tokenFile == "" {
		return nil
	}
	text, err := os.ReadFile(n.tokenFile)
	if err != nil {
		return fmt.Errorf("HOLDFAST_TOKEN_FILE: %w", err)
	}
	words := strings.Fields(strings.TrimPrefix(string(text), "\ufeff"))
	if len(words) != 1 {
		return fmt.Errorf("%s has no token: one is a single word that begins with hft_", n.tokenFile)
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.token = words[0]
	return nil
}

// readCA is called for every connection, as readToken for every request.
func (n *nodes) readCA() error {
	if n.caFile == "" {
		return nil
	}
	text, err := os.ReadFile(n.caFile)
	if err != nil {
		return fmt.Errorf("HOLDFAST_CA: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return fmt.Errorf("%s has no certificate: name the ca.crt of the cluster", n.caFile)
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.roots = roots
	return nil
}

func (n *nodes) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	_ = n.readCA()
	n.mutex.Lock()
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: n.roots}}
	n.mutex.Unlock()
	return dialer.DialContext(ctx, network, address)
}

type request struct {
	method, path string
	session      string
	body         map[string]any
	held         time.Duration // How long a node may keep the request before it answers.
	timeout      time.Duration // Default: that of the client.
}

// answer has the fields of all answers that the client reads. encoding/json finds them in any case of letters.
type answer struct {
	status   int
	location string

	Code, Detail, State, Reason string
	ClusterID                   string
	LeaseMs, RenewAfterMs       int64
	Revision, RetryAfterMs      int64
	Fence                       int64
	Resources                   []struct{ Sequencer, Note string }
	Claim                       struct{ Revision int64 }
	BlockedBy                   []holder
	DelayedBy                   *holder
	AvailableInMs               int64
	Ended                       []struct{ ClaimID, Reason string }
	Revokes                     []struct {
		ClaimID, Reason string
		LeftMs          int64
	}
	Members  []struct{ HTTP string }
	Settings struct{ WaitMsMax int64 }
}

type holder struct{ Label, SessionRef string }

func (h holder) String() string {
	if h.Label == "" {
		return "session " + h.SessionRef
	}
	return h.Label
}

// notFree is the error for a lock that others have.
func (a *answer) notFree(name, code string) *Error {
	e := &Error{Code: code, Detail: name + " was not acquired: " + a.Reason}
	if len(a.BlockedBy) > 0 {
		e.Holder = a.BlockedBy[0].String()
		e.Detail = name + " was not acquired: " + e.Holder + " has it"
	} else if a.DelayedBy != nil {
		e.Detail += fmt.Sprintf(" after a hold of %s, for %v more", a.DelayedBy, milliseconds(a.AvailableInMs))
	}
	e.Detail = strings.Map(printable, e.Detail)
	return e
}

// printable replaces what could control a terminal: labels of others are in the errors.
func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

// explain says why a node did not answer, and whether it would do so again and again.
func explain(origin string, err error) (why error, isHopeless bool) {
	var authority x509.UnknownAuthorityError
	var host x509.HostnameError
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &authority):
		return fmt.Errorf("%s shows a certificate that nothing here vouches for: name the cluster's ca.crt, as HOLDFAST_CA: %w", origin, err), true
	case errors.As(err, &host):
		return fmt.Errorf("the certificate of %s is for other names: write its address as the cluster file has it: %w", origin, err), true
	case errors.As(err, &record), strings.Contains(err.Error(), "HTTP response to HTTPS client"):
		return fmt.Errorf("%s speaks no TLS: write http:// instead of https://: %w", origin, err), true
	case strings.Contains(err.Error(), "malformed HTTP"):
		return fmt.Errorf("%s does not speak HTTP: %w", origin, err), true
	}
	return fmt.Errorf("%s: %w", origin, err), false
}

func isNobodyThere(err error) bool {
	var unknown *net.DNSError
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &unknown)
}

// isVain is asked after a failure. Before the first answer of all, it ends a request that would always end the same, and one that finds no
// node for two seconds, if the program has set no time-out.
func (n *nodes) isVain(isNobody bool, since time.Time, hopeless map[string]bool) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	isStrange := !slices.ContainsFunc(n.known, func(each string) bool { return !hopeless[each] })
	return !n.answered && (isStrange || isNobody && !n.isPatient && time.Since(since) > 2*time.Second)
}

// ask repeats the request until an answer is final. It follows redirects to the leader, and after a failure it asks the next node.
func (n *nodes) ask(ctx context.Context, r request) (answer, error) {
	if r.timeout == 0 {
		r.timeout = n.timeout
	}
	end := time.Now().Add(r.timeout + r.held)
	pause, redirects := 50*time.Millisecond, 0
	var trouble error
	begun, isNobody, hopeless := time.Now(), true, map[string]bool{}
	for {
		origin := n.pick()
		// To look up a name takes 5 s for each DNS server that is down.
		a, err := n.send(ctx, origin, r, max(100*time.Millisecond, min(6*time.Second+r.held, time.Until(end))))
		switch {
		case err != nil && ctx.Err() != nil && trouble == nil:
			return a, context.Cause(ctx)
		case err != nil && ctx.Err() != nil:
			return a, fmt.Errorf("%w: %w (%w)", ErrUnavailable, trouble, context.Cause(ctx))
		case err != nil:
			why, isHopeless := explain(origin, err)
			if trouble == nil || !errors.Is(err, context.DeadlineExceeded) { // A time-out says less than what failed before.
				trouble = why
			}
			hopeless[origin] = isHopeless
			isNobody = isNobody && isNobodyThere(err)
		case a.status < 300:
			n.lead(origin)
			return a, nil
		case a.status == http.StatusTemporaryRedirect && redirects < 5:
			leader, err := addressOf(a.location)
			if err != nil || strings.HasPrefix(origin, "https:") && !strings.HasPrefix(leader, "https:") {
				return a, fmt.Errorf("%s sends to %q, which is no node with TLS", origin, a.location)
			}
			redirects++
			n.lead(leader)
			continue
		case a.Code == "":
			isNobody = false
			// 502 and 504 come from a proxy that has no node behind it at the moment.
			hopeless[origin] = !slices.Contains([]int{408, 502, 503, 504}, a.status)
			trouble = fmt.Errorf("%s answers %d, but not as a node", origin, a.status)
		case a.status == http.StatusTemporaryRedirect, a.status == http.StatusRequestTimeout, a.status == http.StatusServiceUnavailable:
			isNobody = false
			trouble = fmt.Errorf("%s: %s", origin, a.Detail)
			pause = max(pause, min(2*time.Second, milliseconds(a.RetryAfterMs)))
		default:
			n.lead(origin)
			return a, &Error{Code: a.Code, Detail: a.Detail}
		}
		n.leave(origin)
		if isNobody {
			trouble = fmt.Errorf("%w; start a cluster with `holdfast dev`, or name its nodes in HOLDFAST_ENDPOINTS", trouble)
		}
		if time.Until(end) <= pause || n.isVain(isNobody, begun, hopeless) {
			return a, fmt.Errorf("%w: %w", ErrUnavailable, trouble)
		}
		sleep(ctx, pause)
		pause, redirects = min(2*pause, time.Second), 0
	}
}

// send returns an error if there was no answer.
func (n *nodes) send(ctx context.Context, origin string, r request, timeout time.Duration) (a answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var body []byte
	if r.body != nil {
		if body, err = json.Marshal(r.body); err != nil {
			return a, err
		}
	}
	message, err := http.NewRequestWithContext(ctx, r.method, origin+r.path, bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	_ = n.readToken()
	n.mutex.Lock()
	for name, value := range map[string]string{"Content-Type": "application/json", "Holdfast-Session": r.session, "Holdfast-Token": n.token} {
		if value != "" {
			message.Header.Set(name, value)
		}
	}
	n.mutex.Unlock()
	response, err := n.http.Do(message)
	if err != nil {
		// Without the path, because the id of a session is a secret.
		var failure *url.Error
		if errors.As(err, &failure) {
			err = failure.Err
		}
		return a, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return a, err
	}
	if err = json.Unmarshal(text, &a); err != nil && response.StatusCode < 300 {
		return a, fmt.Errorf("not the answer of a node: %w", err)
	}
	a.status, a.location = response.StatusCode, response.Header.Get("Location")
	return a, nil
}

// pick returns the node to ask: the leader, if it is known.
func (n *nodes) pick() string {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader != "" {
		return n.leader
	}
	return n.known[n.next%len(n.known)]
}

func (n *nodes) lead(origin string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.leader, n.answered = origin, true
}

// leave is called after a failure of a node.
func (n *nodes) leave(origin string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader == origin {
		n.leader = ""
	}
	n.next++
}

// check refuses addresses of two clusters. With them, two programs could have the same lock, each in another cluster. A node that does not
// answer soon must not hold the first lock up.
func (n *nodes) check(ctx context.Context) error {
	if n.isChecked || len(n.given) < 2 {
		return nil
	}
	n.isChecked = true
	answers := make(chan answer, len(n.given))
	for _, origin := range n.given {
		go func(origin string) {
			a, _ := n.send(ctx, origin, request{method: "GET", path: "/v1/cluster"}, 300*time.Millisecond)
			a.location = origin
			answers <- a
		}(origin)
	}
	found := map[string]string{}
	for range n.given {
		if a := <-answers; a.ClusterID != "" {
			found[a.ClusterID] = a.location
		}
	}
	if len(found) < 2 {
		return nil
	}
	var told []string
	for id, origin := range found {
		told = append(told, origin+" of "+id)
	}
	slices.Sort(told)
	n.isChecked = false
	text := "the endpoints belong to two clusters, " + strings.Join(told, " and ") + ": name the nodes of one cluster only"
	return &Error{Code: "two-clusters", Detail: text}
}

// learn asks for the addresses of all members. After any failure, the known ones stay in use.
func (n *nodes) learn(ctx context.Context) {
	cluster, err := n.ask(ctx, request{method: "GET", path: "/v1/cluster", timeout: 2 * time.Second})
	if err != nil {
		return
	}
	// If all given addresses use https, no learned address without it is used.
	isPlain := slices.ContainsFunc(n.given, func(each string) bool { return strings.HasPrefix(each, "http:") })
	known := slices.Clone(n.given)
	for _, each := range cluster.Members {
		address, err := addressOf(each.HTTP)
		if err == nil && !slices.Contains(known, address) && (isPlain || strings.HasPrefix(address, "https:")) {
			known = append(known, address)
		}
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.known = known
}

// addressOf returns the origin of a URL. "10.0.3.7:7400" means "http://10.0.3.7:7400".
func addressOf(text string) (string, error) {
	full := text
	if !strings.Contains(text, "://") {
		full = "http://" + text
	}
	parsed, err := url.Parse(full)
	if err == nil && (parsed.Scheme == "http" || parsed.Scheme == "https") && parsed.Hostname() != "" {
		// A number alone would be read as an IPv4 address: 7400 would be 0.0.28.232.
		if _, err := strconv.Atoi(parsed.Hostname()); err != nil {
			return parsed.Scheme + "://" + parsed.Host, nil
		}
	}
	return "", fmt.Errorf("%s is no address of a node; one is http://10.0.3.7:7400", text)
}

// clock counts leases: by the monotonic clock or the wall clock, whichever advances more. The monotonic clock may stop while the machine
// sleeps. A wall clock that is set can only end a lease too early.
type clock struct {
	start  time.Time
	mutex  sync.Mutex
	ahead  time.Duration // How far the wall clock is ahead of the monotonic one.
	missed time.Duration // The time that only the wall clock has counted.
}

func (c *clock) now() time.Duration {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	now := time.Now()
	ran := now.Sub(c.start)
	ahead := now.Round(0).Sub(c.start.Round(0)) - ran // Round removes the monotonic reading.
	// Smaller differences come from the grain of the clocks. They count as soon as they have added up.
	if jump := ahead - c.ahead; jump.Abs() > 50*time.Millisecond {
		c.ahead = ahead
		c.missed += max(0, jump)
	}
	return ran + c.missed
}

// joined returns a copy of ctx that also ends when other does, and for the same cause.
func joined(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(context.Cause(other)) }
	if other.Err() != nil {
		end()
	}
	stop := context.AfterFunc(other, end)
	return ctx, func() { stop(); cancel(nil) }
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

func milliseconds(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

// newID returns the id of a session or claim. The client chooses them, so that it can repeat every request.
func newID() string {
	id := make([]byte, 16)
	if _, err := rand.Read(id); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id)
}
