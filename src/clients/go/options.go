package holdfast

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
)

// Resource is one lock or semaphore of an atomic multi-lock acquisition.
type Resource struct {
	Name string
	// Shared requests a lock in shared mode.
	Shared bool
	// Permits, if not 0, requests that many permits of a semaphore instead of a lock.
	Permits int
	// Capacity creates the semaphore if it does not exist.
	Capacity int
	// Slots numbers the permits.
	Slots bool

	isSemaphore bool // Set by the option Permits, so that a count of 0 is rejected and does not mean a lock.
}

func (r Resource) isLock() bool { return r.Permits == 0 && !r.isSemaphore }

func (r Resource) fields() map[string]any {
	fields := map[string]any{"lock": r.Name}
	if !r.isLock() {
		fields = map[string]any{"semaphore": r.Name, "permits": r.Permits}
	}
	if r.Shared {
		fields["mode"] = "shared"
	}
	if r.Capacity > 0 {
		fields["capacity"] = r.Capacity
	}
	if r.Slots {
		fields["slots"] = true
	}
	return fields
}

// LockOption modifies an acquisition. Shared, Permits and Slots apply to every resource of the call.
type LockOption func(*claimSpec)

// Shared requests a read lock, which other shared holders may hold concurrently.
func Shared() LockOption {
	return eachResource(func(r *Resource) { r.Shared = true })
}

// Permits requests permits of the semaphore with the given name, which is created with this capacity if it does not exist. With a capacity
// of 0, the semaphore must exist. Client.SetCapacity overrides the capacity.
func Permits(count, capacity int) LockOption {
	return eachResource(func(r *Resource) { r.Permits, r.Capacity, r.isSemaphore = count, capacity, true })
}

// Slots assigns each permit the lowest free number below the capacity. See Lock.Slots.
func Slots() LockOption {
	return eachResource(func(r *Resource) { r.Slots = true })
}

// MaxWait limits the wait for the lock as a context's deadline does, but not the work of WithLock or Once. With 0, the call returns
// ErrLocked instead of waiting. So it does with any other value below 1 ms, such as a spent time budget, but then has a deadline of 100 ms.
func MaxWait(most time.Duration) LockOption { return func(spec *claimSpec) { spec.maxWait = &most } }

// OverdueAfter makes the exclusive lock of WithLock, Once or OnceNewer a monitored job, which is overdue after this long without a success
// (1 s to 400 days). If the cluster cannot monitor it, the job still runs, and Options.Logger receives a warning.
func OverdueAfter(after time.Duration) LockOption {
	return func(spec *claimSpec) { spec.overdueAfter = &after }
}

// KeepError stores the message of a monitored job's error. Anyone who can read the lock can read it.
func KeepError() LockOption { return func(spec *claimSpec) { spec.keepsError = true } }

// MinHold keeps the lock unavailable for this long after the grant, even if it is unlocked sooner. Use it for jobs that several machines
// start at nearly the same time.
func MinHold(least time.Duration) LockOption { return field("minHoldMs", least.Milliseconds()) }

// MaxHold ends the hold this long after the grant, even if the session is renewed. The lock is then lost.
func MaxHold(most time.Duration) LockOption { return field("maxHoldMs", most.Milliseconds()) }

// LockDelay sets how long the lock stays unavailable if the hold ends without a release. Default: a cluster setting, 5 s.
func LockDelay(delay time.Duration) LockOption { return field("lockDelayMs", delay.Milliseconds()) }

// Latest keeps only the newest of the waiters that use this key. The others fail with the code "superseded".
func Latest(key string) LockOption { return field("latest", key) }

// LatestNumber ranks the waiters that share a Latest key by this number instead of by arrival.
func LatestNumber(number int64) LockOption { return field("latestNumber", number) }

// Beside skips the queue for shared locks that this client already holds through held.
func Beside(held *Lock) LockOption { return field("beside", held.claim) }

// Metadata attaches key-value pairs to the claim. They are shown to clients that it blocks.
func Metadata(metadata map[string]string) LockOption {
	return func(spec *claimSpec) { spec.metadata = merged(spec.metadata, metadata) }
}

func field(name string, value any) LockOption {
	return func(spec *claimSpec) { spec.fields[name] = value }
}

func eachResource(change func(*Resource)) LockOption {
	return func(spec *claimSpec) {
		for i := range spec.resources {
			change(&spec.resources[i])
		}
	}
}

func merged(base, more map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, more)
	return all
}

// claimSpec is what one call requests.
type claimSpec struct {
	name      string // All resource names, for messages.
	resources []Resource
	metadata  map[string]string
	maxWait   *time.Duration
	fields    map[string]any // The request body, without the fields that differ between the call's claims.
	schedule  map[string]any // Lets a standby supersede those that wait for an earlier scheduled time.

	overdueAfter *time.Duration
	keepsError   bool
	isForWork    bool
	isStandby    bool // A long wait is expected, and raises no alert.
	isCampaign   bool
	hasOwnOwner  bool
	begun        time.Time // When the call began.
}

func newClaimSpec(resources []Resource, options []LockOption) (*claimSpec, error) {
	spec := &claimSpec{resources: slices.Clone(resources), fields: map[string]any{}, begun: time.Now()}
	for _, option := range options {
		option(spec)
	}
	var names []string
	var distinct []Resource
	var list []map[string]any
	for _, r := range spec.resources {
		if !r.isLock() || !slices.Contains(distinct, r) {
			names, distinct, list = append(names, r.Name), append(distinct, r), append(list, r.fields())
		}
	}
	spec.name, spec.resources = strings.Join(names, ", "), distinct
	switch len(list) {
	case 0:
		return nil, invalid("At least one resource is required.")
	case 1:
		maps.Copy(spec.fields, list[0])
	default:
		spec.fields["resources"] = list
	}
	if len(spec.metadata) > 0 {
		spec.fields["metadata"] = spec.metadata
	}
	latest, _ := spec.fields["latest"].(string)
	return spec, errors.Join(spec.checkOverdueAfter(), checkUTF8("name", spec.name), checkUTF8("key", latest), checkMetadata(spec.metadata))
}
