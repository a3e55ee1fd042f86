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
	key          string // Of a run-once job.
	isTerm       bool
	isSkipped    bool
	isRecording  bool  // The work has succeeded under a valid hold.
	interruption error // See interruptionOf.
}

// outcomeOf returns the outcome and its cause, or empty strings if there is nothing to report. loss is the lock's error at the end.
func outcomeOf(run workRun, loss, err error, wasAskedToStop bool) (outcome, cause string) {
	var ended *termination
	switch {
	case run.isTerm && (err == nil || wasAskedToStop || errors.Is(loss, ErrLost)):
		return "", ""
	case run.isTerm:
		return "failed", ""
	case run.isSkipped:
		return "skipped", ""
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
			l.report(outcome, cause, run.key)
		}()
		if err := l.startJob(ctx); err != nil {
			return err
		}
		return work(ctx, l)
	}
}

// startJob fails only if the lock is lost. A job that cannot be monitored still runs.
func (l *Lock) startJob(ctx context.Context) error {
	if l.spec.overdueAfter == nil {
		return nil
	}
	c, err := l.session.client, errors.New("the cluster is older than 0.5.0")
	if c.nodes.hasNewNode.Load() {
		timeout := startJobTimeout(c.nodes.timeout)
		limited, cancel := context.WithTimeout(ctx, timeout) // Also counts the time behind other requests.
		defer cancel()
		_, err = l.postWithin(limited, timeout, ":start-job", map[string]any{"overdueAfterMs": l.spec.overdueAfter.Milliseconds()})
	}
	if err != nil && l.Err() == nil {
		c.warn(ctx, "holdfast: the job "+l.name+" runs unmonitored", err)
	}
	return l.Err()
}

// report leaves the outcome for the release. A named holder's hold continues, so its outcome needs a request.
func (l *Lock) report(outcome, cause, key string) {
	if outcome == "" {
		return
	}
	fields := map[string]any{"outcome": outcome}
	if cause != "" {
		fields["cause"] = cause
	}
	if key != "" {
		fields["jobKey"] = key
	}
	c := l.session.client
	if via := deliveryOf(outcome, key, c.isNamed(), l.spec.overdueAfter != nil); via == withRelease {
		l.outcome.Store(&fields)
	} else if via == byRequest && c.nodes.hasNewNode.Load() {
		r := request{method: "POST", path: "/v1/claims/" + l.claim + ":report", session: l.session.id, body: fields, timeout: reportTimeout}
		_, _ = l.session.request(context.Background(), r)
	}
}

func (l *Lock) releaseRequest(timeout time.Duration) request {
	r := request{method: "DELETE", path: "/v1/claims/" + l.claim, session: l.session.id, timeout: timeout}
	if outcome := l.outcome.Load(); outcome != nil {
		r.newFields = *outcome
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
