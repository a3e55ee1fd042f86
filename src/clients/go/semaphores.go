package holdfast

import "context"

// SemaphoreStatus is a semaphore's capacity and use.
type SemaphoreStatus struct {
	Capacity  int
	Held      int  // The permits that are held. It exceeds the capacity if that was lowered.
	Available int  // The free permits, which excludes those in a lock-delay.
	Waiting   int  // The number of waiting claims.
	IsSet     bool // SetCapacity or an operator has set the capacity.
}

// SemaphoreStatus reads a semaphore's capacity and use. It returns nil if the semaphore is neither set nor in use.
func (c *Client) SemaphoreStatus(ctx context.Context, name string) (*SemaphoreStatus, error) {
	s, err := c.requestFor(ctx, name, request{method: "GET", path: semaphorePath(name)})
	if hasCode(err, "not-found") {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	held := s.Capacity - s.Available - s.Cooling
	return &SemaphoreStatus{Capacity: s.Capacity, Held: held, Available: max(0, s.Available), Waiting: s.QueueLength, IsSet: s.IsSet}, nil
}

// SetCapacity sets a semaphore's capacity, which overrides that of every acquire until the semaphore is deleted. It needs the operate role.
func (c *Client) SetCapacity(ctx context.Context, name string, capacity int) error {
	_, err := c.requestFor(ctx, name, request{method: "PUT", path: semaphorePath(name), body: map[string]any{"capacity": capacity}})
	return err
}
