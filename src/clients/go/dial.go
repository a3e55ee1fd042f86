package holdfast

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// lookupTimeout limits a lookup if the host's last address is known.
const lookupTimeout = time.Second

// dialer remembers the address at which it last reached each host, so that a DNS outage does not prevent a new connection.
type dialer struct {
	reached sync.Map
}

// dial calls onUnreached if the TCP connection is slow to open.
func (d *dialer) dial(ctx context.Context, network, address string, onUnreached func()) (net.Conn, error) {
	var hasReturned atomic.Bool
	defer hasReturned.Store(true)
	standard := net.Dialer{Timeout: attemptTimeout, Control: func(_, _ string, raw syscall.RawConn) error {
		time.AfterFunc(slowAfter, func() {
			isPending := false
			if _ = raw.Control(func(socket uintptr) { isPending = !isConnected(socket) }); isPending && !hasReturned.Load() {
				onUnreached()
			}
		})
		return nil
	}}
	if last, ok := d.reached.Load(address); ok && !resolves(ctx, address) {
		conn, err := standard.DialContext(ctx, network, last.(string))
		if err == nil || errors.Is(err, context.Canceled) {
			return conn, err
		}
	}
	conn, err := standard.DialContext(ctx, network, address)
	if err == nil {
		d.reached.Store(address, conn.RemoteAddr().String())
	}
	return conn, err
}

func resolves(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address)
	_, err := net.DefaultResolver.LookupHost(ctx, host)
	return err == nil
}
