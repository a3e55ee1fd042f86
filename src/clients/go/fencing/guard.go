// Package fencing protects a resource from stale lock holders. A process that was paused beyond its lease may act too late, and only the
// resource can stop it: a Guard rejects a fencing token lower than one that it has already seen. It never contacts the cluster.
package fencing

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"sync"
)

// Error is a rejected holder.
type Error struct {
	// Code is "stale", "missing", "malformed", "other-lock", "other-cluster", or "unordered" for a semaphore.
	Code   string
	Detail string
}

func (e *Error) Error() string { return e.Detail }

// Is matches errors with the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

// ErrStale means that the holder of a later grant has already used the resource.
var ErrStale error = &Error{Code: "stale", Detail: "the fencing token is stale"}

// Marks are the highest fencing tokens seen for one lock, by mode.
type Marks struct{ Exclusive, Shared int64 }

// Store persists marks for at least as long as the protected data. Only one Guard may use it at a time.
type Store interface {
	// Read returns zero marks for an unknown name.
	Read(ctx context.Context, name string) (Marks, error)
	// Write returns once the marks are durable.
	Write(ctx context.Context, name string, marks Marks) error
}

// Options configures a Guard.
type Options struct {
	// Store is required.
	Store Store
	// ClusterID rejects the sequencers of other clusters.
	ClusterID string
	// Keys is the content of sequencer.pub, which `holdfast cert` writes. If it is not nil, only signed sequencers are accepted.
	Keys []byte
}

// Guard rejects stale holders. It is safe for concurrent use.
type Guard struct {
	store     Store
	clusterID string
	keys      map[string]ed25519.PublicKey

	mutex sync.Mutex
	inUse map[string]chan struct{} // Closed when the name's current use ends.
}

// New returns a guard. It fails if Store is nil or Keys is invalid.
func New(options Options) (guard *Guard, err error) {
	if options.Store == nil {
		return nil, errors.New("fencing: Options.Store is required: pass a Store that is as durable as the resource, " +
			"or NewMemoryStore() for a resource in this process's memory")
	}
	guard = &Guard{store: options.Store, clusterID: options.ClusterID, inUse: map[string]chan struct{}{}}
	if options.Keys != nil {
		if guard.keys, err = parseKeys(options.Keys); err != nil {
			return nil, err
		}
	}
	return guard, nil
}

// Use runs work if the sequencer entitles its holder to the resource that the named lock protects, and otherwise returns an *Error. Calls
// for one name are serialized, so that no later holder can act between the check and the work. They must not be nested.
func (g *Guard) Use(ctx context.Context, name, sequencer string, work func() error) error {
	if sequencer == "" {
		return &Error{"missing", name + ": the sequencer of the held lock is required"}
	}
	grant, ok := parseSequencer(sequencer)
	switch {
	case g.keys != nil && !isSigned(sequencer, g.keys):
		return unsignedError(name)
	case !ok:
		return &Error{"malformed", name + ": the sequencer is malformed"}
	case g.clusterID != "" && grant.clusterID != g.clusterID:
		return &Error{"other-cluster", fmt.Sprintf("%s: the sequencer belongs to another cluster (%q)", name, grant.clusterID)}
	case grant.name != name:
		return &Error{"other-lock", fmt.Sprintf("this resource is protected by %s, but the sequencer is for %q", name, grant.name)}
	case grant.mode == "permits":
		return &Error{"unordered", name + " is a semaphore, whose holders cannot be ordered by fencing token"}
	}
	return g.use(ctx, name, grant.fence, grant.mode == "shared", work)
}

// UseFence is like Use, for the bare fencing token of an exclusive hold.
func (g *Guard) UseFence(ctx context.Context, name string, fence int64, work func() error) error {
	if g.keys != nil {
		return unsignedError(name)
	} else if fence <= 0 {
		return &Error{"malformed", fmt.Sprintf("%s: %d is not a fencing token", name, fence)}
	}
	return g.use(ctx, name, fence, false, work)
}

func unsignedError(name string) error {
	return &Error{"malformed", name + ": a sequencer signed by the cluster is required"}
}

// use applies the two rules of Guarantees §6.
func (g *Guard) use(ctx context.Context, name string, fence int64, isShared bool, work func() error) error {
	if err := g.enter(ctx, name); err != nil {
		return err
	}
	defer g.leave(name)
	marks, err := g.store.Read(ctx, name)
	if err != nil {
		return err
	}
	next, highest := Marks{fence, marks.Shared}, max(marks.Exclusive, marks.Shared)
	if isShared {
		next, highest = Marks{marks.Exclusive, max(marks.Shared, fence)}, marks.Exclusive
	}
	if fence < highest {
		return &Error{"stale", fmt.Sprintf("%s: fencing token %d is stale; the highest token seen is %d", name, fence, highest)}
	}
	if next != marks {
		if err := g.store.Write(ctx, name, next); err != nil {
			return err
		}
	}
	return work()
}

func (g *Guard) enter(ctx context.Context, name string) error {
	for ctx.Err() == nil {
		g.mutex.Lock()
		ended, isBusy := g.inUse[name]
		if !isBusy {
			g.inUse[name] = make(chan struct{})
		}
		g.mutex.Unlock()
		if !isBusy {
			return nil
		}
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (g *Guard) leave(name string) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	close(g.inUse[name])
	delete(g.inUse, name)
}

// NewMemoryStore returns a Store for tests, and for a resource in this process's memory. Any other resource would accept stale holders
// after a restart. The store keeps an entry for every name that it has seen.
func NewMemoryStore() Store { return &memoryStore{} }

type memoryStore struct{ marks sync.Map }

func (m *memoryStore) Read(_ context.Context, name string) (Marks, error) {
	value, _ := m.marks.Load(name)
	marks, _ := value.(Marks)
	return marks, nil
}

func (m *memoryStore) Write(_ context.Context, name string, marks Marks) error {
	m.marks.Store(name, marks)
	return nil
}
