package holdfast

import "time"

// lease is a session's client-side validity, on the client's clock. The cases are in test/conformance/rules/leases.json.
type lease struct{ until, renewAt, jeopardyAt time.Duration }

// leaseOf counts from when the request was sent, because the cluster may have received it immediately.
func leaseOf(sent time.Duration, grant response) lease {
	length, renewAt := milliseconds(grant.LeaseMs), sent+milliseconds(grant.RenewAfterMs)
	return lease{until: sent + length, renewAt: renewAt, jeopardyAt: renewAt + length/6}
}

func (l lease) isValid(now time.Duration) bool { return now < l.until }

// renewed never revives a lease. Nor does it shorten one, because the cluster does not.
func (l lease) renewed(next lease, now time.Duration) lease {
	if !l.isValid(now) {
		return l
	}
	next.until = max(l.until, next.until)
	return next
}
