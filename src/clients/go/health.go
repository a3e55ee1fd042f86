package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

var errNoLeader = errors.New("it has no leader")

// Health returns nil if a node responds within two seconds and knows a leader. Use it in an application's health check.
func (c *Client) Health(ctx context.Context) error {
	if c.rejects(ctx) {
		return ErrClosed
	}
	view, err := c.nodes.request(ctx, request{method: "GET", path: "/v1/cluster", timeout: 2 * time.Second, isDirect: true, needsLeader: true})
	if err == nil && view.Leader == "" {
		return fmt.Errorf("%w: %w", ErrUnavailable, errNoLeader)
	}
	return err
}
