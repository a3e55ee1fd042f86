package holdfast

import (
	"context"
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

// OnceScheduled is like Once, but the key is the last scheduled time, and the job is monitored, as with `holdfast run --schedule`.
func (c *Client) OnceScheduled(ctx context.Context, name string, schedule Schedule, work Work, options ...LockOption) (ran bool, err error) {
	if schedule.Expression == "" || schedule.TimeZone == "" {
		return false, invalid(`A schedule needs an Expression and a TimeZone, such as "0 3 * * *" and "UTC".`)
	}
	fields := map[string]any{
		"expression": schedule.Expression, "timeZone": schedule.TimeZone, "rerun": schedule.Rerun, "startedAtMs": time.Now().UnixMilli(),
	}
	if schedule.DueWithin != 0 {
		fields["dueWithinMs"] = schedule.DueWithin.Milliseconds()
	}
	return c.once(ctx, name, job{schedule: fields}, work, options)
}

// JobKey returns the key of the job that runs under the lock. With a Schedule, it is the scheduled time, such as "2027-01-04T03:00:00Z".
func (l *Lock) JobKey() string { return l.jobKey }
