package holdfast

import (
	"context"
	"errors"
	"sync"
)

// term is one period of leadership. The context of a nested run-once job derives from the term's, so a shutdown delays the term's stop for
// the jobs that are running when it begins, until half of its time has passed.
type term struct {
	drain *drain
	stop  context.CancelCauseFunc

	mutex sync.Mutex
	jobs  int
}

func (c *Client) serveTerm(ctx context.Context, l *Lock, lead Work) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	l.term = &term{drain: c.drain, stop: stop}
	defer context.AfterFunc(c.drain.ctx, func() { l.term.endJobs(0) })()
	defer context.AfterFunc(c.drain.halfway, func() { stop(ErrClosed) })()
	return c.runWork(ctx, l, &workRun{isTerm: true}, lead)
}

// beginJob returns false if the job does not delay the stop.
func (t *term) beginJob() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.drain.ctx.Err() != nil {
		return false
	}
	t.jobs++
	return true
}

// endJobs stops the term if that is due. It does so synchronously, before the leader can start another job.
func (t *term) endJobs(count int) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.jobs -= count; t.jobs == 0 && t.drain.ctx.Err() != nil {
		t.stop(ErrClosed)
	}
}

// interruptionOf returns an error if a shutdown, or the loss of an enclosing lock, has ended the context of a job.
func interruptionOf(ctx context.Context, l *Lock) error {
	if cause := context.Cause(ctx); cause == ErrClosed || errors.Is(cause, ErrLost) {
		return lostError(l.name, cause)
	}
	return nil
}
