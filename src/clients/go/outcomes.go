package holdfast

import (
	"context"
	"errors"
	"time"
)

const overdueAfterMax = 400 * 24 * time.Hour

var errPanicked = errors.New("the work panicked")

// termination is why a hold was ended on purpose. Its cause is that of the outcome "terminated".
type termination struct{ cause, detail string }

func (t *termination) Error() string { return t.detail }

// workRun is one run of a Work function.
type workRun struct {
	caller       context.Context // Unlike the work's context, it does not end with the lock. Nil for a term.
	attempt      attempt
	isJob        bool // A run-once job starts its attempt itself, once it has its guard lock.
	lacksGuard   bool // The job has not been granted its guard lock, so there is no attempt to report.
	isTerm       bool
	isSkipped    bool
	isCanceled   bool  // The job has returned nil, but its caller had canceled it.
	isRecording  bool  // The work has succeeded under a valid hold.
	interruption error // See interruptionOf.
}

// outcomeOf returns the outcome and its cause, or empty strings if there is nothing to report. loss is the lock's error at the end.
func outcomeOf(run workRun, loss, err error, wasAskedToStop bool) (outcome, cause string) {
	var ended *termination
	switch {
	case run.lacksGuard:
		return "", ""
	case run.isTerm && (err == nil || wasAskedToStop || errors.Is(loss, ErrLost)):
		return "", ""
	case run.isTerm:
		return "failed", ""
	case run.isSkipped || run.attempt.isUnstarted && hasCode(err, "superseded"):
		return "skipped", ""
	case run.isCanceled && !errors.Is(loss, ErrLost):
		return "terminated", ""
	case run.isRecording && err != nil && (errors.Is(err, ErrLost) || errors.Is(loss, ErrLost)):
		return "lost", ""
	case run.isRecording || !errors.Is(loss, ErrLost):
		if err != nil {
			return "failed", ""
		}
		return "succeeded", ""
	case errors.As(loss, &ended):
		return "terminated", ended.cause
	case errors.Is(loss, ErrClosed):
		return "terminated", "shutdown"
	}
	return "lost", ""
}

// reporting returns work that also starts the monitored job, if there is one, and reports its outcome.
func (run *workRun) reporting(work Work) Work {
	return func(ctx context.Context, l *Lock) (err error) {
		err = errPanicked
		defer func() {
			loss := l.Err()
			if loss == nil {
				loss = run.interruption
			}
			outcome, cause := outcomeOf(*run, loss, err, ctx.Err() != nil)
			run.attempt.end(l, outcome, cause, l.jobKey, err)
		}()
		if run.isJob || l.spec.overdueAfter == nil {
			return work(ctx, l)
		}
		return run.monitor(ctx, l, work)
	}
}

// monitor runs the work unmonitored, with a warning, if the cluster does not confirm its start.
func (run *workRun) monitor(ctx context.Context, l *Lock, work Work) error {
	_, failure := run.attempt.start(ctx, l, nil)
	if err := checkMayStart(ctx, l); err != nil {
		return err
	} else if failure != nil {
		l.session.client.warn(ctx, "holdfast: the job "+l.name+" runs unmonitored", failure)
	}
	err := work(ctx, l)
	run.isCanceled = err == nil && run.caller.Err() != nil
	return err
}

// checkMayStart returns an error if the lock was lost, or the job canceled, while its attempt was starting.
func checkMayStart(ctx context.Context, l *Lock) error {
	if err := l.Err(); err != nil || ctx.Err() == nil {
		return err
	}
	return contextError(ctx)
}

func (l *Lock) releaseRequest(timeout time.Duration) request {
	r := request{method: "DELETE", path: "/v1/claims/" + l.claim, session: l.session.id, timeout: timeout}
	if !l.session.client.isNamed() {
		r.operation, r.claim = "release", l.claim
	}
	if outcome := l.outcome.Load(); outcome != nil {
		r.body = *outcome
	}
	return r
}

// forWork marks a call whose lock the client releases after running a Work function.
func forWork(options []LockOption) []LockOption {
	return append(options[:len(options):len(options)], func(spec *claimSpec) { spec.isForWork = true })
}

func (spec *claimSpec) checkOverdueAfter() error {
	switch after := spec.overdueAfter; {
	case after == nil:
		return nil
	case !spec.isForWork || !spec.resources[0].isLock() || spec.resources[0].Shared:
		return invalid("OverdueAfter requires WithLock, Once or OnceNewer, and an exclusive lock.")
	case *after < time.Second || *after > overdueAfterMax:
		return invalid("OverdueAfter must be between 1 s and 400 days.")
	}
	return nil
}
