package holdfast

import "sync"

// State is the state of a client's session. See Options.OnState.
type State string

// A client starts in StateHealthy, and returns to it with a renewal or a new session.
const (
	StateHealthy  State = "healthy"
	StateJeopardy State = "jeopardy" // A renewal is overdue. The locks are still valid.
	StateLost     State = "lost"     // The session has ended, and so have its locks.
)

type stateReports struct {
	mutex     sync.Mutex
	last      State
	delivered chan struct{} // Closed once the hook has returned from the last report. Nil before the first.
}

// reportState delivers changes in order, on other goroutines, where a slow hook delays no deadline.
func (c *Client) reportState(state State) {
	c.states.mutex.Lock()
	defer c.states.mutex.Unlock()
	if c.options.OnState == nil || state == c.states.last {
		return
	}
	previous, delivered := c.states.delivered, make(chan struct{})
	c.states.last, c.states.delivered = state, delivered
	go func() {
		defer close(delivered)
		defer c.recoverFromHook(c.ctx, "OnState")
		if previous != nil {
			<-previous
		}
		c.options.OnState(state)
	}()
}
