package holdfast

import (
	"context"
	"fmt"
	"time"
)

// Health returns nil if a node responds within two seconds and knows a leader. Use it in an application's health check.
func (c *Client) Health(ctx context.Context) error {
	if c.rejects(ctx) {
		return ErrClosed
	}
	view, err := c.nodes.request(ctx, request{method: "GET", path: "/v1/cluster", timeout: 2 * time.Second, isDirect: true})
	if err == nil && view.Leader == "" {
		return fmt.Errorf("%w: it has no leader", ErrUnavailable)
	}
	return err
}
