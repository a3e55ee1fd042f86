package holdfast

import (
	"context"
	"errors"
	"slices"
	"time"
)

// campaignPause follows a lost term or a failed request. It keeps the load low, and is short compared to a lease.
const campaignPause = 500 * time.Millisecond

// Elect campaigns for leadership, which is an exclusive hold on the lock, and calls lead once elected. Observers see value, typically the
// candidate's address. When leadership is lost, the context of lead ends, and Elect campaigns again after lead has returned. It also
// retries through outages.
//
// If lead returns while still the leader, Elect resigns and returns its result. If ctx ends during a campaign, Elect returns ctx.Err().
// Shutdown ends the context of lead too, after any run-once job that is running under it. The lock stays valid until lead returns, and
// Elect then returns ErrClosed.
func (c *Client) Elect(ctx context.Context, name, value string, lead Work, options ...LockOption) error {
	if c.isNamed() {
		return invalid("All clients of a named holder would lead at the same time. Use a client without Options.As.")
	}
	options = append(slices.Clone(options), func(spec *claimSpec) { spec.isCampaign, spec.isStandby = true, true })
	if value != "" {
		options = append(options, Metadata(map[string]string{"value": value}))
	}
	campaign, stop := joined(ctx, c.drain.ctx)
	defer stop()
	for {
		l, err := c.Lock(campaign, name, options...)
		if err == nil {
			err = c.serveTerm(ctx, l, lead)
			if context.Cause(campaign) == ErrClosed || ctx.Err() == nil && c.drain.ctx.Err() != nil {
				return errors.Join(ErrClosed, err)
			} else if !l.wasLost() {
				return err
			}
		} else if campaign.Err() == nil && !errors.Is(err, ErrLost) && !isTransient(err) {
			return err
		}
		if err := c.pauseAfter(campaign, err); err != nil {
			return err
		}
	}
}

func (l *Lock) wasLost() bool {
	return errors.Is(context.Cause(l.ctx), ErrLost) || errors.Is(l.unlockResult(), ErrLost)
}

// unlockResult returns the result of a finished release, or nil.
func (l *Lock) unlockResult() error {
	select {
	case <-l.unlocked:
		return l.result
	default:
		return nil
	}
}

// Leader is the current leader of an election.
type Leader struct {
	Value string // As passed to Elect.
	Label string
	Fence int64
}

// Observe calls handle with the current leader and then with each new one, or with nil while there is none. It may skip a leader whose term
// was very short. It retries through outages, and returns when ctx ends or handle returns an error.
func (c *Client) Observe(ctx context.Context, name string, handle func(*Leader) error) error {
	if err := checkUTF8("name", name); err != nil {
		return err
	}
	reported := int64(-1)
	return c.watch(ctx, "name="+queryEscape(name), FromNow, func(ctx context.Context, _ response) error {
		found, err := c.nodes.request(ctx, request{method: "GET", path: lockPath(name)})
		for ; isTransient(err); found, err = c.nodes.request(ctx, request{method: "GET", path: lockPath(name)}) {
			if err := c.pauseAfter(ctx, err); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
		var leader *Leader
		var fence int64
		if len(found.Holders) > 0 {
			holder := found.Holders[0]
			leader, fence = &Leader{Value: holder.Metadata["value"], Label: holder.Label, Fence: holder.Fence}, holder.Fence
		}
		if fence != reported {
			reported = fence
			if err := handle(leader); err != nil {
				return err
			}
		}
		sleep(ctx, retryPause/2) // Limits the reads of a busy lock.
		return nil
	})
}
