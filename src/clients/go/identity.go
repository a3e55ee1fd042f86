package holdfast

// A client uses one cluster, whose ID it sends with every request. Only its configured endpoints can move it to another, as after a restore.

import (
	"context"
	"slices"
	"sync"
	"time"
)

// checkTimeout is short, so that a dead endpoint does not delay the first lock for long.
const checkTimeout = 300 * time.Millisecond

const replacedDetail = "the cluster was replaced, for example by a restore"

// identity is one cluster. A session belongs to the one in which it was opened.
type identity struct {
	id      string          // Empty until a node reports it. The mutex of nodes guards it.
	ctx     context.Context // Ends when the client adopts another cluster.
	replace context.CancelFunc
}

func newIdentity(id string) *identity {
	ctx, cancel := context.WithCancel(context.Background())
	return &identity{id: id, ctx: ctx, replace: cancel}
}

func replacedError() *Error { return &Error{Code: "session-expired", Detail: replacedDetail} }

func (n *nodes) currentCluster() *identity {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.cluster
}

// checkCluster rejects endpoints of two clusters, with which two processes could hold the same lock. It returns false if it needed
// responses and has none yet. A later response can still fail later calls.
func (n *nodes) checkCluster(ctx context.Context) (hasResponded bool, err error) {
	n.mutex.Lock()
	isNeeded := len(n.given) > 1 && slices.ContainsFunc(n.given, func(address string) bool { return n.firstIDs[address] == "" })
	n.mutex.Unlock()
	if !isNeeded {
		return true, n.checkNotMixed()
	}
	if n.tokenFunc != nil {
		if _, err := n.suppliedToken(ctx, "", n.timeout); err != nil {
			return false, err
		}
	}
	n.mutex.Lock()
	done := n.startSurvey()
	n.mutex.Unlock()
	sleepUnless(ctx, checkTimeout, done)
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return len(n.firstIDs) > 0, n.mismatch
}

func (n *nodes) checkNotMixed() error {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.mismatch != nil {
		n.maybeSurvey() // It may turn out to be a restore in progress.
	}
	return n.mismatch
}

// The callers of the remaining methods hold the mutex.

func (n *nodes) maybeSurvey() {
	if n.surveys == 0 {
		n.startSurvey()
	}
}

// startSurvey requests the cluster ID of every configured endpoint, and adopts a new one if all that respond agree on it.
func (n *nodes) startSurvey() chan struct{} {
	ctx, cluster, done := n.background, n.cluster, make(chan struct{})
	reports := newSurvey()
	var all sync.WaitGroup
	query := func(address string) (needsMore bool) {
		view, _ := n.exchange(ctx, address, probeRequest, attemptTimeout)
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if view.reportedCluster() == "" || n.cluster != cluster {
			return false
		}
		needsMore = reports.record(address, view.reportedCluster(), cluster.id)
		n.handleReport(reports, address, view)
		return needsMore
	}
	n.surveys++
	for _, address := range n.given {
		all.Add(1)
		go func(address string) {
			defer all.Done()
			for query(address) {
			}
		}(address)
	}
	go func() {
		all.Wait()
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if n.surveys--; ctx.Err() == nil && n.cluster == cluster {
			n.maybeAdopt(reports)
		}
		close(done)
	}()
	return done
}

func (n *nodes) handleReport(reports *survey, address string, view response) {
	if n.firstIDs[address] == "" {
		n.firstIDs[address] = view.reportedCluster()
	}
	for each, id := range reports.ids {
		if id != n.firstIDs[each] { // An endpoint that changes its cluster has been restored, and the others will follow.
			n.mismatch = nil
			return
		}
	}
	if err := reports.mismatch(); err != nil {
		n.mismatch = err
	}
	if n.mismatch == nil && view.verdict == final {
		if n.adoptMembers(view.Members); n.leader == "" { // Do not start with an endpoint that may be dead.
			n.leader, n.term = address, view.Term
		}
	}
}

func (n *nodes) maybeAdopt(reports *survey) {
	next := reports.successor(n.cluster.id)
	if next == "" || n.mismatch != nil {
		return
	}
	n.cluster.replace()
	n.cluster, n.firstIDs, n.routes, n.detour = newIdentity(next), reports.ids, map[string]*route{}, nil
	n.known, n.members, n.leader, n.term = n.given, nil, "", 0
	n.followed, n.preferred = "", ""
	signal(n.rediscover)
}
