package holdfast

// The send loop waits for a request's latest try, and the failover watch may let it move on while that one stays open. The first final response
// counts, so a resend never makes a slow request slower.

import (
	"context"
	"time"
)

type openTries struct {
	earlier int           // In flight. The mutex of nodes guards it.
	winner  chan endedTry // Receives the first final response to an earlier try.
	pending chan endedTry // Set if the caller has given up on the latest try. Receives its result.
}

type endedTry struct {
	try    *try
	result response
	err    error
}

// exchangeOrLeave is like exchangeWatched, but also returns errAbandoned if the try is left open. It may return an earlier try's response.
// The try also outlasts ctx, because canceling it would close its connection.
func (n *nodes) exchangeOrLeave(ctx context.Context, s *retries, timeout time.Duration) (response, error) {
	if s.winner == nil {
		s.winner = make(chan endedTry, 1)
	}
	own, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	t, ended := s.try, make(chan endedTry, 1)
	detach := func() {
		stop := context.AfterFunc(t.background, func() { cancel(nil) })
		context.AfterFunc(own, func() { stop() })
	}
	leave := func() {
		s.earlier++
		t.isLeft = true
		t.unlist()
		detach()
		ended <- endedTry{t, response{}, errAbandoned}
	}
	t.leave = func() bool {
		mayLeave := !t.isOver && !t.isLeft && s.earlier+1 < openTriesMax
		if mayLeave {
			leave()
		}
		return mayLeave
	}
	go func() {
		defer cancel(nil)
		result, err := n.exchangeWatched(own, t, timeout)
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if !t.isLeft {
			ended <- endedTry{t, result, err}
		} else if s.earlier--; result.verdict == final && !result.needsToken && !s.lacksLeader(result) {
			offer(s.winner, endedTry{t, result, nil})
		}
	}()
	select {
	case latest := <-ended:
		return latest.result, latest.err
	case <-ctx.Done():
		if detach(); ctx.Err() == context.DeadlineExceeded && time.Since(t.sent) > slowAfter {
			n.connections.closeIdle(t.address.url, t.sent) // They may be dead too.
		}
		s.pending = ended
		return response{}, ctx.Err()
	case winner := <-s.winner:
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if !t.isOver && !t.isLeft {
			leave()
		}
		s.try = winner.try
		return winner.result, nil
	}
}
