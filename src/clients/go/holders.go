package holdfast

import (
	"context"
	"fmt"
)

// Holder is a current holder of a lock or semaphore.
type Holder struct {
	Label    string
	Fence    int64
	Metadata map[string]string
	Token    string // The name of the holder's access token. Empty for the initial admin token and for anonymous clients.
}

// Holders lists all current holders of a lock or semaphore. The result may be out of date by the time it arrives.
func (c *Client) Holders(ctx context.Context, name string) ([]Holder, error) {
	holders, _, err := c.HoldersWithRevision(ctx, name)
	return holders, err
}

// HoldersWithRevision is like Holders. Pass the revision to Changes, to miss no later change.
func (c *Client) HoldersWithRevision(ctx context.Context, name string) (holders []Holder, revision int64, err error) {
	for isLock, query := true, ""; ; {
		path := semaphorePath(name)
		if isLock {
			path = lockPath(name)
		}
		page, err := c.requestFor(ctx, name, request{method: "GET", path: path + query})
		if hasCode(err, "kind-mismatch") || !isLock && hasCode(err, "not-found") {
			isLock = !isLock
			continue
		} else if err != nil {
			return nil, 0, err
		}
		if query == "" {
			revision = max(page.ReadRevision, page.Revision)
		}
		for _, h := range page.Holders {
			if page.NextAfter == nil || h.Fence <= *page.NextAfter {
				holders = append(holders, Holder{Label: h.Label, Fence: h.Fence, Metadata: h.Metadata, Token: h.Token})
			}
		}
		if page.NextAfter == nil {
			return holders, revision, nil
		}
		query = fmt.Sprintf("?after=%d", *page.NextAfter)
	}
}

// requestFor sends a request about the named resource that needs no session.
func (c *Client) requestFor(ctx context.Context, name string, r request) (response, error) {
	if err := checkUTF8("name", name); err != nil {
		return response{}, err
	} else if c.rejects(ctx) {
		return response{}, ErrClosed
	}
	return c.nodes.request(ctx, r)
}
