package holdfast

// A dead machine refuses nothing, so requests to it would wait for their timeouts. While any attempt is slow, the client therefore keeps
// one long poll at another node. That node responds when it knows the leader of a later term, or when the follower in use has gone silent.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	slowAfter = 250 * time.Millisecond
	// watchLinger is how long the poll outlasts the last slow attempt. Canceling it closes its connection, so without this, every request
	// to an overloaded cluster would add a TLS handshake.
	watchLinger = time.Second
)

var errAbandoned = errors.New("no response, and another node reports a failover")

type slowAttempt struct {
	origin  string
	term    int64 // The term known when the attempt was sent, or 0.
	abandon context.CancelCauseFunc
	isOver  bool
}

// attempt sends the request to one node, and returns errAbandoned if that node is found to be dead or deposed first.
func (n *nodes) attempt(ctx context.Context, origin string, r request, timeout time.Duration) (response, error) {
	ctx, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	n.mutex.Lock()
	slow := &slowAttempt{origin: origin, term: n.term, abandon: abandon}
	r.passOn = n.detour != nil
	n.mutex.Unlock()
	timer := time.AfterFunc(slowAfter, func() { n.addSlow(slow) })
	result, err := n.exchange(ctx, origin, r, timeout)
	if !timer.Stop() {
		n.removeSlow(slow, err == nil)
	}
	if err != nil && context.Cause(ctx) == errAbandoned {
		err = errAbandoned
	}
	result.wasPassedOn = r.passOn
	return result, err
}

func (n *nodes) addSlow(slow *slowAttempt) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if slow.isOver {
		return
	}
	if last := n.lastSlow; last != nil && (last.origin != slow.origin || last.term != slow.term) {
		n.stopLingering()
	}
	n.slow[slow], n.lastSlow = struct{}{}, nil
	if n.stopWatch == nil {
		var ctx context.Context
		ctx, n.stopWatch = context.WithCancel(context.Background())
		go n.watchFailover(ctx)
	}
}

func (n *nodes) removeSlow(slow *slowAttempt, mayLinger bool) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	slow.isOver = true
	delete(n.slow, slow)
	if len(n.slow) > 0 || n.stopWatch == nil || n.lastSlow != nil {
		return
	}
	n.lastSlow = slow
	if !mayLinger {
		n.stopLingering()
		return
	}
	time.AfterFunc(watchLinger, func() {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if n.lastSlow == slow {
			n.stopLingering()
		}
	})
}

// stopLingering ends the watch if no attempt is slow. The caller holds the mutex.
func (n *nodes) stopLingering() {
	if n.lastSlow != nil {
		n.stopWatch()
		n.stopWatch, n.lastSlow = nil, nil
	}
}

func (n *nodes) watchFailover(ctx context.Context) {
	for turn, backoff := 0, slowAfter; ctx.Err() == nil; turn++ {
		origin, r := n.nextPoll(turn)
		if origin == "" {
			sleep(ctx, slowAfter)
			continue
		}
		view, err := n.exchange(ctx, origin, r, r.held+2*time.Second)
		switch {
		case view.Code == "invalid" || view.Code == "overloaded": // The node is too old for the poll, or has too many.
			sleep(ctx, time.Minute)
		case err != nil || view.status != 200:
			sleep(ctx, backoff)
			backoff = min(2*backoff, 8*time.Second)
		default:
			if backoff = slowAfter; !n.handleView(origin, view.clusterView) {
				sleep(ctx, slowAfter)
			}
		}
	}
}

// nodeAt returns the node's ID or, if that is unknown, the origin. A client may know a node by another name than the cluster does. The
// caller holds the mutex.
func (n *nodes) nodeAt(origin string) string {
	if i := slices.IndexFunc(n.members, func(m memberView) bool { return m.origin() == origin }); i >= 0 {
		return n.members[i].ID
	} else if id := n.routeTo(origin).nodeID; id != "" {
		return id
	}
	return origin
}

// nextPoll chooses a node without slow attempts. It returns an empty origin if there is none.
func (n *nodes) nextPoll(turn int) (string, request) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if len(n.slow) == 0 {
		n.stopLingering()
		return "", request{}
	}
	isSlow, afterTerm := map[string]bool{}, n.term
	for slow := range n.slow {
		isSlow[n.nodeAt(slow.origin)], afterTerm = true, min(afterTerm, slow.term)
	}
	others := slices.DeleteFunc(n.candidates(), func(origin string) bool { return isSlow[n.nodeAt(origin)] })
	if len(others) == 0 {
		return "", request{}
	}
	r := request{method: "GET", path: "/v1/cluster", isDirect: true}
	if afterTerm > 0 && len(n.members) > 0 { // Otherwise the client must fetch them first.
		r.held = pollDuration
		r.path += fmt.Sprintf("?afterTerm=%d&pollMs=%d", afterTerm, r.held.Milliseconds())
		if i := slices.IndexFunc(n.members, func(m memberView) bool { return isSlow[m.ID] }); i >= 0 {
			r.path += "&member=" + queryEscape(n.members[i].ID)
		}
	}
	return others[turn%len(others)], r
}

// handleView abandons the attempts at a deposed leader or a silent follower. It returns true if the next poll differs from this one.
func (n *nodes) handleView(polled string, view clusterView) bool {
	if view.Leader == "" {
		return false
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	hasNews := len(n.members) == 0 && len(view.Members) > 0 || view.Term > n.term
	n.adoptMembers(view.Members)
	leader, isSilent := "", map[string]bool{}
	for _, member := range view.Members {
		if isSilent[member.ID] = member.isSilentFollower(); member.ID == view.Leader {
			leader = member.origin()
		}
	}
	next := polled // It redirects if the leader's address is not one that the client may use.
	if slices.Contains(n.candidates(), leader) {
		next = leader
	}
	if view.Term > n.term {
		n.leader, n.term = next, view.Term
	}
	for slow := range n.slow {
		isDeposed := slow.term > 0 && view.Term > slow.term && n.nodeAt(slow.origin) != view.Leader
		if isDeposed || isSilent[n.nodeAt(slow.origin)] {
			if n.markFailed(slow.origin, errAbandoned, true); n.leader == "" {
				n.leader = next
			}
			slow.abandon(errAbandoned)
		}
		if view.Term > slow.term {
			slow.term, hasNews = view.Term, true
		}
	}
	return hasNews
}
