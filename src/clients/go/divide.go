package holdfast

// Each key of Divide is an election that only its assigned worker enters, so workers that disagree about the assignment lose time, but never
// run a key twice. docs/internals/divide.md describes it.

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"time"
)

const (
	// settlePause collects changes into one rebalance.
	settlePause                  = 500 * time.Millisecond
	keyBackoffMin, keyBackoffMax = 500 * time.Millisecond, 16 * time.Second
	// startsMin is how many keys a rebalance starts, unless more are running. The first workers of a fleet soon lose most of theirs.
	startsMin = 128
)

// KeySource returns the current keys of Divide.
type KeySource func(context.Context) ([]string, error)

// Keys returns a source of fixed keys.
func Keys(keys ...string) KeySource {
	return func(context.Context) ([]string, error) { return keys, nil }
}

// KeyWork works on one key, and must return when its context ends.
type KeyWork func(ctx context.Context, key string, lock *Lock) error

// DivideOptions configures Divide. All fields are optional.
type DivideOptions struct {
	// Refresh is how often the source of the keys is called. Default: 5 s.
	Refresh time.Duration
	// OnError is called when the work on a key fails, or with an empty key when the source does. It may be called concurrently. Default: a
	// warning to Options.Logger, or else to slog.Default.
	OnError func(key string, err error)
	// Lock applies to each key's lock, such as LockDelay or Metadata.
	Lock []LockOption
}

// Divide divides the keys evenly among all clients that call it with the same name. It calls work for each of this client's keys, on a
// goroutine of its own and under that key's lock. The context of work ends when the key moves, and the lock is released once work has
// returned. If work returns sooner, it is called again after a pause.
//
// Divide returns after all work has: nil if the client shuts down, and ctx.Err() if ctx ends. It retries through outages, but fails if the
// first call of keys does, or if the cluster rejects this worker.
func (c *Client) Divide(ctx context.Context, name string, keys KeySource, work KeyWork, options DivideOptions) error {
	if c.isNamed() {
		return invalid("All clients of a named holder would get each key. Use a client without Options.As.")
	} else if c.rejects(context.Background()) {
		return ErrClosed
	}
	d := &division{client: c, name: name, work: work, options: options, running: map[string]context.CancelFunc{}, changed: make(chan struct{}, 1)}
	d.ctx, d.stop = context.WithCancel(ctx)
	defer d.stop()
	// The end of a shutdown's waits must not end d.ctx, which would interrupt the jobs that the work is finishing.
	waiting, stopWaiting := joined(d.ctx, c.drain.ctx)
	defer stopWaiting()
	if err := d.readKeys(waiting, keys); err != nil && c.drain.ctx.Err() == nil {
		return err
	}
	for _, part := range []func(context.Context) error{d.join, d.watch, d.rebalance, func(ctx context.Context) error { return d.refresh(ctx, keys) }} {
		part := part
		d.spawn(func() { d.end(waiting, part(waiting)) })
	}
	d.tasks.Wait()
	if d.failure != nil {
		return d.failure
	}
	return ctx.Err()
}

type division struct {
	client  *Client
	name    string
	work    KeyWork
	options DivideOptions
	ctx     context.Context // The parent of all work.
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	changed chan struct{}

	mutex    sync.Mutex
	failure  error
	self     int64 // 0 while this client is not a worker.
	workers  map[int64]bool
	keys     []placedKey
	assigned map[string]bool
	running  map[string]context.CancelFunc // Stops each key that is awaited, running or stopping.
}

func (d *division) spawn(task func()) {
	d.tasks.Add(1)
	go func() {
		defer d.tasks.Done()
		task()
	}()
}

// end stops everything after one part has failed, or the client was closed.
func (d *division) end(waiting context.Context, err error) {
	if waiting.Err() == nil && d.client.drain.ctx.Err() == nil {
		if !errors.Is(err, ErrClosed) {
			d.change(func() { d.failure = err })
		}
		d.stop()
	}
}

func (d *division) change(apply func()) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	apply()
	offer(d.changed, struct{}{})
}

// join leaves as soon as it is stopped, so that the successors queue while the work finishes.
func (d *division) join(ctx context.Context) error {
	return d.client.Elect(ctx, workersLockOf(d.name), "", func(ctx context.Context, lock *Lock) error {
		d.change(func() { d.self = lock.Fence() })
		<-ctx.Done()
		d.change(func() { d.self = 0 })
		return nil
	}, Shared(), LockDelay(0), withOwnOwner)
}

// withOwnOwner keeps a claim from joining the owner of a lock that encloses Divide, because each key is released independently.
func withOwnOwner(spec *claimSpec) { spec.hasOwnOwner = true }

var errMissed = errors.New("changes were missed")

// watch reads the workers once, and then follows the changes. Reading them after each change would flood the leader.
func (d *division) watch(ctx context.Context) error {
	lock := workersLockOf(d.name)
	for {
		holders, revision, err := d.client.HoldersWithRevision(ctx, lock)
		if err == nil {
			workers := map[int64]bool{}
			for _, holder := range holders {
				workers[holder.Fence] = true
			}
			d.change(func() { d.workers = workers })
			err = d.client.Changes(ctx, lock, revision, func(c Change) error { return d.handleChange(lock, c) })
		}
		if err != errMissed && !isTransient(err) || !sleep(ctx, settlePause) {
			return err
		}
	}
}

func (d *division) handleChange(lock string, c Change) error {
	switch {
	case c.State == "missed":
		return errMissed
	case c.Fence == 0 || !slices.Contains(c.Names, lock):
	case c.State == "held":
		d.change(func() { d.workers[c.Fence] = true })
	default:
		d.change(func() { delete(d.workers, c.Fence) })
	}
	return nil
}

func (d *division) refresh(ctx context.Context, source KeySource) error {
	every := d.options.Refresh
	if every <= 0 {
		every = 5 * time.Second
	}
	for sleep(ctx, every) {
		if err := d.readKeys(ctx, source); err != nil && ctx.Err() == nil {
			d.report("", err)
		}
	}
	return nil
}

// readKeys is the only writer of d.keys.
func (d *division) readKeys(ctx context.Context, source KeySource) error {
	list, err := source(ctx)
	keys := make(map[string]bool, len(list))
	for _, key := range list {
		keys[key] = true
	}
	isRemoved := func(each placedKey) bool { return !keys[each.key] }
	if err == nil && (len(keys) != len(d.keys) || slices.ContainsFunc(d.keys, isRemoved)) {
		placed := placeKeys(keys)
		d.change(func() { d.keys = placed })
	}
	return err
}

func (d *division) rebalance(ctx context.Context) error {
	for {
		select {
		case <-d.changed:
		case <-ctx.Done():
		}
		if !sleep(ctx, settlePause) {
			return nil
		}
		d.mutex.Lock()
		select {
		case <-d.changed:
		default:
		}
		d.assigned = d.ownKeys()
		d.applyAssignment(ctx)
		d.mutex.Unlock()
	}
}

func (d *division) applyAssignment(waiting context.Context) {
	kept := 0
	for key, stop := range d.running {
		if d.assigned[key] {
			kept++
		} else {
			stop()
		}
	}
	startsLeft := max(startsMin, kept)
	for key := range d.assigned {
		if d.running[key] != nil {
			continue
		} else if startsLeft--; startsLeft < 0 {
			offer(d.changed, struct{}{})
			return
		}
		d.maybeStart(waiting, key)
	}
}

func (d *division) ownKeys() map[string]bool {
	own := map[string]bool{}
	if d.workers[d.self] { // Until its watch shows this worker, it may lack many earlier ones too, and would claim too many keys.
		for i, worker := range assign(d.workers, d.keys) {
			if worker == d.self {
				own[d.keys[i].key] = true
			}
		}
	}
	return own
}

// maybeStart needs the mutex. A key that comes back while its work is stopping starts again only afterwards.
func (d *division) maybeStart(waiting context.Context, key string) {
	if !d.assigned[key] || d.running[key] != nil || waiting.Err() != nil {
		return
	}
	ctx, stop := context.WithCancel(d.ctx)
	d.running[key] = stop
	d.spawn(func() {
		defer stop()
		d.runUntilStopped(ctx, key)
		d.mutex.Lock()
		defer d.mutex.Unlock()
		delete(d.running, key)
		d.maybeStart(waiting, key)
	})
}

func (d *division) runUntilStopped(ctx context.Context, key string) {
	lead := func(ctx context.Context, lock *Lock) error { return d.work(ctx, key, lock) }
	options := append(slices.Clone(d.options.Lock), withOwnOwner)
	waiting, stop := joined(ctx, d.client.drain.ctx)
	defer stop()
	for pause := keyBackoffMin; waiting.Err() == nil; pause = min(2*pause, keyBackoffMax) {
		begun := time.Now()
		err := d.client.Elect(ctx, keyLockOf(d.name, key), "", lead, options...)
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrClosed) {
			d.report(key, err)
		}
		if err == nil || time.Since(begun) > keyBackoffMax {
			pause = keyBackoffMin
		}
		sleep(waiting, pause/2+time.Duration(rand.Int63n(int64(pause/2))))
	}
}

func (d *division) report(key string, err error) {
	defer d.client.recoverFromHook(d.ctx, "OnError")
	if d.options.OnError != nil {
		d.options.OnError(key, err)
	} else {
		d.client.warnVisibly(d.ctx, fmt.Sprintf("holdfast: Divide %q failed for the key %q, retrying", d.name, key), err)
	}
}
