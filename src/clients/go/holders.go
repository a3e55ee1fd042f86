package holdfast

import "context"

// Holder is a current holder of a lock.
type Holder struct {
	Label    string
	Fence    int64
	Metadata map[string]string
	Token    string // The name of the holder's access token. Empty for the initial admin token and for anonymous clients.
}

// Holders lists the lock's current holders. The result may be out of date by the time it arrives.
func (c *Client) Holders(ctx context.Context, name string) ([]Holder, error) {
	if err := checkUTF8("name", name); err != nil {
		return nil, err
	} else if c.rejects(ctx) {
		return nil, ErrClosed
	}
	found, err := c.nodes.request(ctx, request{method: "GET", path: lockPath(name)})
	var holders []Holder
	for _, h := range found.Holders {
		holders = append(holders, Holder{Label: h.Label, Fence: h.Fence, Metadata: h.Metadata, Token: h.Token})
	}
	return holders, err
}
