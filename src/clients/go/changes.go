package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// FromNow makes Changes start at the current revision.
const FromNow int64 = -1

// Change is a transition of one claim. It is not a grant: only Lock tells a caller that it holds a lock.
type Change struct {
	// State is "waiting", "held" or "ended". The state "missed" marks a gap, after which the caller should reread the locks; it has only a
	// Revision.
	State    string
	Revision int64 // Several changes can share a revision.
	At       time.Time
	Names    []string
	ClaimID  string
	Label    string
	Fence    int64
	Reason   string // Why the claim ended.
	Token    string // As in Holder.
}

// Changes calls handle for every change after the revision since to the locks and semaphores whose names start with prefix. If since is
// FromNow, it reports only future changes. They arrive once and in order, across failovers. Changes retries through outages, and
// returns when ctx ends or handle returns an error.
func (c *Client) Changes(ctx context.Context, prefix string, since int64, handle func(Change) error) error {
	if err := checkUTF8("prefix", prefix); err != nil {
		return err
	}
	return c.watch(ctx, "prefix="+queryEscape(prefix), since, func(ctx context.Context, page response) error {
		if page.Forgotten {
			gap := Change{State: "missed", Revision: page.Revision}
			if len(page.Changes) > 0 {
				gap.Revision = page.Changes[0].Revision - 1
			}
			if err := handle(gap); err != nil {
				return err
			}
		}
		for _, v := range page.Changes {
			if ctx.Err() != nil {
				break
			}
			change := Change{State: v.State, Revision: v.Revision, At: v.At, ClaimID: v.ClaimID, Label: v.Label, Fence: v.Fence, Reason: v.Reason, Token: v.Token}
			for _, r := range v.Resources {
				change.Names = append(change.Names, r.Lock+r.Semaphore)
			}
			if err := handle(change); err != nil {
				return err
			}
		}
		return nil
	})
}

// watch long-polls /v1/changes and passes every response to handle, including empty ones.
func (c *Client) watch(ctx context.Context, filter string, since int64, handle func(context.Context, response) error) error {
	if c.rejects(ctx) {
		return ErrClosed
	}
	ctx, stop := joined(ctx, c.ctx)
	defer stop()
	ctx, stopAtShutdown := c.untilShutdown(ctx)
	defer stopAtShutdown()
	for err := c.nodes.checkCluster(ctx); err != nil && ctx.Err() == nil; err = c.nodes.checkCluster(ctx) {
		if !isTransient(err) {
			return err
		} else if err = c.pauseAfter(ctx, err); err != nil && ctx.Err() == nil {
			return err
		}
	}
	for hasCursor := since >= 0; ctx.Err() == nil; {
		r := request{method: "GET", path: "/v1/changes?" + filter, isDirect: true}
		if hasCursor {
			r.path += fmt.Sprintf("&since=%d&pollMs=%d", since, pollDuration.Milliseconds())
			r.held = pollDuration
		}
		page, err := c.nodes.request(ctx, r)
		if err == nil {
			since, hasCursor = page.Revision, true
			err = handle(ctx, page)
		} else if isTransient(err) {
			err = c.pauseAfter(ctx, err)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return c.whyEnded(ctx)
}

// whyEnded returns the error for a long-running call whose context or client has ended, and otherwise nil.
func (c *Client) whyEnded(ctx context.Context) error {
	if c.ctx.Err() != nil || context.Cause(ctx) == ErrClosed {
		return ErrClosed
	}
	return ctx.Err()
}

func isTransient(err error) bool { return errors.Is(err, ErrUnavailable) || hasCode(err, "quota") }

// pauseAfter delays the retry of a long-running call. It returns an error if the call must end instead.
func (c *Client) pauseAfter(ctx context.Context, err error) error {
	if ctx.Err() == nil && c.ctx.Err() == nil {
		c.warn(ctx, "holdfast: retrying", err)
		sleepUnless(ctx, campaignPause, c.ctx.Done())
	}
	return c.whyEnded(ctx)
}
