package holdfast

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// owner is the unit of the cluster's deadlock detection, which assumes that a waiting owner releases none of its holds. A context can
// be shared by goroutines that do release independently. A claim therefore joins an owner only if its context derives from all of that
// owner's claims: releasing any of them then cancels the wait, so a wait that is rejected could never have succeeded.
type owner struct {
	id     string
	claims int // How many of its claims may be live in the cluster. Guarded by the session's mutex.
}

type heldKey struct{}

// heldIn returns the locks whose Context ctx derives from, outermost first.
func heldIn(ctx context.Context) []*Lock {
	held, _ := ctx.Value(heldKey{}).([]*Lock)
	if len(held) == 0 || isDetached(ctx) {
		return nil
	}
	return held
}

// isDetached reports whether context.WithoutCancel lies between ctx and the innermost lock's context, so that releasing the lock would not
// end ctx. Nothing but its description reveals such a context, because it passes values through.
func isDetached(ctx context.Context) bool {
	described, ok := ctx.(fmt.Stringer)
	if !ok {
		return ctx.Done() == nil
	}
	chain := described.String()
	return ctx.Done() == nil || strings.Contains(chain[max(0, strings.LastIndex(chain, "holdfast.heldKey")):], ".WithoutCancel")
}

func withHeld(ctx context.Context, l *Lock) context.Context {
	held := slices.DeleteFunc(slices.Clone(heldIn(ctx)), func(each *Lock) bool { return each == l || each.ctx.Err() != nil })
	return context.WithValue(ctx, heldKey{}, append(held, l))
}

// ownerIn returns the owner that a new claim may join, or nil. The caller holds the session's mutex.
func (s *session) ownerIn(ctx context.Context) *owner {
	var innermost *owner
	covered := map[*owner]int{}
	for _, l := range heldIn(ctx) {
		if l.session == s && l.ctx.Err() == nil {
			innermost = l.owner
			covered[l.owner]++
		}
	}
	if innermost == nil || covered[innermost] != innermost.claims {
		return nil
	}
	return innermost
}

// disown records that the claim has ended in the cluster.
func (s *session) disown(l *Lock) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	l.owner.claims--
}

// needsOwnOwner reports whether a claim was rejected only because it joined an owner, and not because its wait could never succeed.
func (a *acquisition) needsOwnOwner(rejection response) bool {
	if rejection.Code != "already-held" {
		return rejection.Code == "already-waiting"
	}
	return a.wait == 0 || !slices.ContainsFunc(a.resources, func(r Resource) bool {
		i := indexOf(rejection.Claim.Resources, r.Name)
		return i >= 0 && rejection.Claim.Resources[i].Mode == "exclusive"
	})
}
