package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strconv"
)

// Work runs under a lock. Its context ends when the lock is lost. It must not call Unlock.
type Work func(ctx context.Context, lock *Lock) error

// Once runs work under the lock, unless a job with this key has already succeeded there. It reports whether work was called. If work fails
// or the process dies, the next caller runs the job again. The lock's note records the success, as with `holdfast run --once`. If work
// succeeded but that could not be recorded, the error matches ErrNotRecorded.
//
// A job whose context a shutdown or a loss has ended is not recorded. If your own cancellation cuts it short, work must return an error.
func (c *Client) Once(ctx context.Context, name, key string, work Work, options ...LockOption) (ran bool, err error) {
	if key == "" {
		return false, invalid("The key must not be empty.")
	} else if err := checkUTF8("key", key); err != nil {
		return false, err
	}
	return c.once(ctx, name, job{note: key}, work, options)
}

// OnceNewer is like Once, but skips the job if one with the same or a higher number has succeeded, as with `holdfast run --newer`.
func (c *Client) OnceNewer(ctx context.Context, name string, number int64, work Work, options ...LockOption) (ran bool, err error) {
	if number < 0 || number > jobNumberMax {
		return false, invalid("The number must be between 0 and 2^53 - 1.")
	}
	return c.once(ctx, name, job{note: strconv.FormatInt(number, 10), number: uint64(number), isNumbered: true}, work, options)
}

// jobNumberMax is the highest number that clients in all languages can compare.
const jobNumberMax = 1<<53 - 1

type job struct {
	note       string
	number     uint64
	isNumbered bool
	schedule   map[string]any // If set, the note comes from the cluster.
	attemptID  string         // Of the attempt that records the note, if the cluster has confirmed its start.
}

func (c *Client) once(ctx context.Context, name string, j job, work Work, options []LockOption) (ran bool, err error) {
	state := &workRun{isJob: true, lacksGuard: c.isNamed()}
	run := func(ctx context.Context, l *Lock) error {
		if isDue, err := j.start(ctx, l, &state.attempt); err != nil || !isDue {
			state.isSkipped = err == nil
			return err
		} else if err := l.Err(); err != nil {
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
		}
		state.isRecording = true
		return j.recordWhileHeld(l)
	}
	asJob := func(spec *claimSpec) { spec.isJob, spec.isScheduled = true, j.schedule != nil }
	l, err := c.Lock(ctx, name, append(forWork(options), asJob)...)
	if err != nil {
		return false, err
	}
	l.jobKey = j.note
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
			spec.maxWait, spec.newFields = l.spec.maxWait, l.spec.newFields // A standby also waits for its guard as one.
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

// start starts the attempt, and reports whether the job must run.
func (j *job) start(ctx context.Context, l *Lock, a *attempt) (bool, error) {
	started, err := a.start(ctx, l, *j)
	if err != nil {
		return false, err
	}
	if a.isConfirmed {
		j.attemptID = a.id
	}
	if j.schedule == nil {
		return j.reserve(ctx, l)
	}
	j.note, l.jobKey = started.JobKey, started.JobKey
	return started.Due, nil
}

// withAttempt makes the record count as the attempt's success.
func (j job) withAttempt(body map[string]any) map[string]any {
	if j.attemptID != "" {
		body["attemptId"] = j.attemptID
	}
	return body
}

// reserve reports whether the job must run. If so, it has reserved space to record the success.
func (j job) reserve(ctx context.Context, l *Lock) (bool, error) {
	// Read first, so that a finished job is skipped even if no space is left for notes.
	note, err := l.currentNote(ctx)
	if err != nil {
		return false, err
	}
	if isDue, err := j.isDueAfter(note); err != nil || !isDue {
		return false, err
	}
	reserved, err := l.post(ctx, ":reserve-note", map[string]any{"lock": l.firstLock(), "note": j.note, "once": !j.isNumbered})
	if err != nil || reserved.Done {
		return false, err
	}
	return j.isDueAfter(reserved.Note)
}

func (j job) isDueAfter(note string) (bool, error) {
	// Only the cluster can tell a recorded key from a progress note with the same text.
	if note == "" || !j.isNumbered {
		return true, nil
	}
	last, err := strconv.ParseUint(note, 10, 53)
	if err != nil {
		return false, invalid(fmt.Sprintf(`The lock's note is %q, which is not a number. Remove it with Write("").`, note))
	}
	return last < j.number, nil
}

// recordWhileHeld retries for as long as the hold is valid, because the next holder would otherwise repeat the job.
func (j job) recordWhileHeld(l *Lock) error {
	err := j.record(l)
	// A rejected token may be replaced. If it is not, renewals fail too, which ends the hold.
	for (errors.Is(err, ErrUnavailable) || hasCode(err, "unauthenticated")) && l.Err() == nil && sleep(l.ctx, retryPause) {
		err = j.record(l)
	}
	if err != nil {
		l.unrecorded.Store(&j)
		return fmt.Errorf("%w: %w", ErrNotRecorded, err)
	}
	return nil
}

// record ignores the caller's context, because a job that has succeeded must not run again. It never lowers a recorded number.
func (j job) record(l *Lock) error {
	if !j.isNumbered {
		return l.write(l.firstLock(), j.note, j.withAttempt(map[string]any{"once": true}))
	}
	for {
		current, err := l.currentNote(l.ctx)
		if err != nil {
			return err
		}
		if err := l.write(l.firstLock(), j.noteAfter(current), j.withAttempt(map[string]any{"replaces": current})); !hasCode(err, "note-changed") {
			return err
		}
	}
}

// recordLate records the job after a lapse, and reports whether it did. The cluster accepts that only if the hold has never ended.
func (j job) recordLate(l *Lock) bool {
	s := l.session
	l.writing.Lock()
	body := j.withAttempt(map[string]any{"lock": l.firstLock(), "note": j.note, "once": !j.isNumbered, "seen": l.revision})
	l.writing.Unlock()
	for {
		if j.isNumbered {
			found, err := s.request(s.client.ctx, request{method: "GET", path: lockPath(l.firstLock()), timeout: outageTimeout})
			if err != nil {
				return false
			}
			body["note"], body["replaces"] = j.noteAfter(found.Note), found.Note
		}
		r := request{method: "POST", path: "/v1/claims/" + l.claim + ":note", session: s.id, body: body, timeout: outageTimeout}
		written, err := s.request(s.client.ctx, r)
		if written.Code == "note-conflict" {
			body["seen"] = written.Claim.Revision
		} else if written.Code != "note-changed" {
			return err == nil
		}
	}
}

// noteAfter returns the note that replaces current, which stays if it is a higher number.
func (j job) noteAfter(current string) string {
	if isDue, err := j.isDueAfter(current); err == nil && !isDue {
		return current
	}
	return j.note
}

// currentNote reads the note from the cluster. The one in the grant may be stale if other processes share the hold.
func (l *Lock) currentNote(ctx context.Context) (string, error) {
	found, err := l.session.request(ctx, request{method: "GET", path: lockPath(l.firstLock())})
	return found.Note, err
}
