func handle(ctx context.Context, client *holdfast.Client, id string) int {
	err := client.WithLock(ctx, "customers/"+holdfast.NameOf(id), func(ctx context.Context, lock *holdfast.Lock) error {
		return charge(ctx, id, lock.Fence())
	}, holdfast.MaxWait(500*time.Millisecond))
	switch {
	case err == nil:
		return http.StatusOK
	case errors.Is(err, holdfast.ErrLocked): // Another request has this customer.
		return http.StatusConflict
	case errors.Is(err, holdfast.ErrUnavailable), errors.Is(err, holdfast.ErrLost):
		return http.StatusServiceUnavailable
	}
	log.Print(err)
	return http.StatusInternalServerError
}
