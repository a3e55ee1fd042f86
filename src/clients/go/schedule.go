package holdfast

import (
	"context"
	"strings"
	"time"
)

// Schedule says when your scheduler calls OnceScheduled.
type Schedule struct {
	// Expression is a cron expression with five fields, or a nickname such as "@daily".
	Expression string
	// TimeZone is an IANA time zone, such as "Europe/Berlin". It is required.
	TimeZone string
	// DueWithin is how long after a scheduled time without a success the job is overdue. Default: MaxHold, or an hour.
	DueWithin time.Duration
	// Rerun runs the job even if its scheduled time is done.
	Rerun bool
}

// OnceScheduled is like Once, but the key is the last scheduled time, and the job is monitored, as with `holdfast run --schedule`. If a
// later scheduled time supersedes the call, the error matches ErrLocked, and its reason is "superseded".
func (c *Client) OnceScheduled(ctx context.Context, name string, schedule Schedule, work Work, options ...LockOption) (ran bool, err error) {
	if schedule.Expression == "" || schedule.TimeZone == "" {
		return false, invalid(`A schedule needs an Expression and a TimeZone, such as "0 3 * * *" and "UTC".`)
	}
	now := time.Now()
	fields := map[string]any{
		"expression": schedule.Expression, "timeZone": schedule.TimeZone, "rerun": schedule.Rerun, "startedAtMs": now.UnixMilli(),
	}
	// The leader rejects the run if its own rules give another offset. A host without the zone's rules relies on the leader's.
	if zone, err := time.LoadLocation(strings.TrimSpace(schedule.TimeZone)); err == nil {
		_, fields["utcOffsetSeconds"] = now.In(zone).Zone()
	}
	if schedule.DueWithin != 0 {
		fields["dueWithinMs"] = schedule.DueWithin.Milliseconds()
	}
	return c.once(ctx, name, job{schedule: fields}, work, options)
}

func checkScheduled(spec *claimSpec) error {
	if spec.overdueAfter != nil {
		return invalid("With a Schedule, use DueWithin instead of OverdueAfter.")
	}
	// A start that is rejected after the grant would block the other hosts for its minimum hold.
	if minHoldMs, _ := spec.fields["minHoldMs"].(int64); minHoldMs > 0 {
		return invalid("A Schedule already skips a job that has succeeded. Remove MinHold.")
	}
	return nil
}

// JobKey returns the key of the job that runs under the lock. With a Schedule, it is the scheduled time, such as "2027-01-04T03:00:00Z".
func (l *Lock) JobKey() string { return l.jobKey }
