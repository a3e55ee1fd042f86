package holdfast

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
)

// Work runs under a lock. Its context ends when the lock is lost. It must not call Unlock.
type Work func(ctx context.Context, lock *Lock) error

// Once runs work under the lock, unless a job with this key has already succeeded there. It reports whether work was called. If work fails
// or the process dies, the next caller runs the job again. The cluster records the key, as with `holdfast run --once`. If work succeeded
// but that could not be recorded, the error matches ErrNotRecorded.
//
// A job whose context has ended is not recorded, even if work returns nil. If the caller canceled it, the error matches ErrNotRecorded and
// ctx.Err(). To limit only the wait for the lock, use MaxWait.
func (c *Client) Once(ctx context.Context, name, key string, work Work, options ...LockOption) (ran bool, err error) {
	if key == "" {
		return false, invalid("The key must not be empty.")
	} else if err := checkUTF8("key", key); err != nil {
		return false, err
	}
	return c.once(ctx, name, job{key: key, marker: map[string]any{"jobKey": key}}, work, options)
}

// OnceNewer is like Once, but skips the job if one with the same or a higher number has succeeded, as with `holdfast run --newer`.
func (c *Client) OnceNewer(ctx context.Context, name string, number int64, work Work, options ...LockOption) (ran bool, err error) {
	if number < 0 || number > jobNumberMax {
		return false, invalid("The number must be between 0 and 2^53 - 1.")
	}
	return c.once(ctx, name, job{key: strconv.FormatInt(number, 10), marker: map[string]any{"jobNumber": number}}, work, options)
}

// jobNumberMax is the highest number that clients in all languages can compare.
const jobNumberMax = 1<<53 - 1

// job identifies a run-once job. The cluster decides whether it is due.
type job struct {
	key      string
	marker   map[string]any // The key or the number, as a request's field.
	schedule map[string]any // If set, the key and the marker come from the cluster.
}

func (c *Client) once(ctx context.Context, name string, j job, work Work, options []LockOption) (ran bool, err error) {
	state := &workRun{isJob: true, lacksGuard: c.isNamed(), caller: ctx}
	run := func(ctx context.Context, l *Lock) error {
		if isDue, err := j.start(ctx, l, &state.attempt); err != nil || !isDue {
			state.isSkipped = err == nil
			return err
		} else if err := checkMayStart(ctx, l); err != nil {
			return err
		}
		ran = true
		err := work(ctx, l)
		if state.interruption = interruptionOf(ctx, l); err != nil {
			return err
		} else if err := l.Err(); err != nil {
			return err
		} else if state.interruption != nil {
			return state.interruption
		} else if state.isCanceled = state.caller.Err() != nil; state.isCanceled {
			const advice = "its context has ended, so it may be incomplete; to limit only the wait, use MaxWait"
			return fmt.Errorf("%w: %s: %w", ErrNotRecorded, advice, contextError(state.caller))
		}
		state.isRecording = true
		return j.record(l, state.attempt.id)
	}
	spec, err := j.claimSpec(name, options)
	if err != nil {
		return false, err
	}
	l, err := c.acquireSpec(ctx, spec, claimWaitMax)
	if err != nil {
		c.reportCall(ctx, spec, outcomeWithoutGrant(err))
		return false, err
	}
	l.jobKey = j.key
	for _, outer := range heldIn(ctx) {
		if outer.term != nil && outer.term.beginJob() {
			defer outer.term.endJobs(1)
		}
	}
	if !c.isNamed() {
		err = c.runWork(ctx, l, state, run)
		return ran, err
	}
	// All clients of a named holder share the hold, so a guard lock in a private session serializes their jobs.
	err = c.runWork(ctx, l, state, func(ctx context.Context, _ *Lock) error {
		guard, err := c.unnamed.Lock(ctx, l.firstLock()+"#once", func(spec *claimSpec) {
			spec.maxWait, spec.isStandby = l.spec.maxWait, l.spec.isStandby
		})
		if err != nil {
			return err
		}
		state.lacksGuard = false
		l.guard.Store(guard)
		return guard.runAndUnlock(ctx, func(ctx context.Context, _ *Lock) error {
			defer l.guard.Store(nil)
			return run(ctx, l)
		})
	})
	return ran, err
}

// runAndUnlock runs work and then unlocks, even if work panics. A loss is reported even if work succeeded.
func (l *Lock) runAndUnlock(ctx context.Context, work Work) (err error) {
	defer func() {
		if unlockErr := l.Unlock(); errors.Is(unlockErr, ErrLost) && !errors.Is(err, ErrLost) {
			err = errors.Join(unlockErr, err)
		}
	}()
	return work(l.Context(ctx), l)
}

// claimSpec returns the request for the job's lock. Every host of a monitored job waits for that lock, as a standby.
func (j job) claimSpec(name string, options []LockOption) (*claimSpec, error) {
	spec, err := newClaimSpec([]Resource{{Name: name}}, forWork(options))
	if err != nil {
		return nil, err
	}
	spec.isStandby, spec.schedule = j.schedule != nil || spec.overdueAfter != nil, j.schedule
	if j.schedule != nil {
		err = checkScheduled(spec)
	}
	return spec, err
}

// start starts the attempt, and reports whether the job is due. If so, the cluster has reserved space to record its success.
func (j *job) start(ctx context.Context, l *Lock, a *attempt) (bool, error) {
	fields := j.marker
	if j.schedule != nil {
		fields = map[string]any{"schedule": j.schedule}
	}
	started, err := a.start(ctx, l, fields)
	if err != nil {
		return false, err
	}
	if j.schedule != nil {
		j.marker, l.jobKey = map[string]any{"jobKey": started.JobKey}, started.JobKey
	}
	l.setNote(l.firstLock(), started.Note) // The note in the grant may be stale if other processes share the hold.
	return started.Due, nil
}

// record retries for as long as the hold is valid, and ignores the caller's context, because the next holder would otherwise repeat the job.
func (j job) record(l *Lock, attemptID string) error {
	body := map[string]any{"outcome": "succeeded", "once": true, "attemptId": attemptID, "lock": l.firstLock()}
	maps.Copy(body, j.marker)
	l.writing.Lock() // The record follows the pending note writes.
	defer l.writing.Unlock()
	_, err := l.post(l.ctx, ":report", body)
	// A rejected token may be replaced. If it is not, renewals fail too, which ends the hold.
	for (errors.Is(err, ErrUnavailable) || hasCode(err, "unauthenticated")) && l.Err() == nil && sleep(l.ctx, retryPause) {
		_, err = l.post(l.ctx, ":report", body)
	}
	if err == nil {
		return nil
	}
	retry := func() { recordLate(l, body) }
	l.beforeLateRelease.Store(&retry)
	return fmt.Errorf("%w: %w", ErrNotRecorded, err)
}

// recordLate records the job after a lapse. The cluster accepts that only if the hold has never ended.
func recordLate(l *Lock, body map[string]any) {
	s := l.session
	r := request{method: "POST", path: "/v1/claims/" + l.claim + ":report", session: s.id, body: body, timeout: outageTimeout}
	if _, err := s.request(s.client.ctx, r); err == nil {
		l.outcome.Store(&map[string]any{"outcome": "succeeded", "jobKey": l.jobKey})
	}
}
