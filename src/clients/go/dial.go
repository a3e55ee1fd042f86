package holdfast

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// lookupTimeout limits a lookup if the host's last address is known.
	lookupTimeout = time.Second
	// demotedAfter delays the dial of a demoted IP address. A node that hangs still accepts connections, and must not outrun a distant one.
	demotedAfter = time.Second
)

// dialer chooses among the IP addresses of a host, which may belong to different nodes. It remembers where it last reached each host, so that a
// DNS outage does not prevent a new connection.
type dialer struct {
	resolver *net.Resolver // Nil except in tests.
	reached  sync.Map

	mutex   sync.Mutex
	demoted map[string][]string // For each host, its IP addresses that have failed, the latest last. All have their ports.
}

func (d *dialer) demote(host, ip string) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if d.demoted == nil {
		d.demoted = map[string][]string{}
	}
	d.demoted[host] = append(filter(d.demoted[host], func(each string) bool { return each != ip }), ip)
}

// delayOf returns how long the dial before this IP address's has to itself.
func (d *dialer) delayOf(host, ip string) time.Duration {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if slices.Contains(d.demoted[host], ip) {
		return demotedAfter
	}
	return slowAfter
}

// reorder moves the demoted IP addresses to the end. It returns nil if there are none.
func (d *dialer) reorder(host string, ips []string) []string {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	demoted := filter(d.demoted[host], func(each string) bool { return slices.Contains(ips, each) })
	if len(demoted) == 0 {
		return nil
	}
	d.demoted[host] = demoted
	return append(filter(ips, func(each string) bool { return !slices.Contains(demoted, each) }), demoted...)
}

// dial calls onUnreached if the TCP connection is slow to open.
func (d *dialer) dial(ctx context.Context, network, address string, onUnreached func()) (net.Conn, error) {
	var hasReturned atomic.Bool
	defer hasReturned.Store(true)
	standard := net.Dialer{Timeout: attemptTimeout, Resolver: d.resolver, Control: func(_, _ string, raw syscall.RawConn) error {
		time.AfterFunc(slowAfter, func() {
			isPending := false
			if _ = raw.Control(func(socket uintptr) { isPending = !isConnected(socket) }); isPending && !hasReturned.Load() {
				onUnreached()
			}
		})
		return nil
	}}
	conn, err := d.race(ctx, standard, network, address)
	if err == nil {
		d.reached.Store(address, conn.RemoteAddr().String())
	}
	return conn, err
}

// race returns the first connection, or the last error. It dials each target once the one before it has failed or is slow (RFC 8305 §5).
func (d *dialer) race(ctx context.Context, standard net.Dialer, network, address string) (winner net.Conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mutex sync.Mutex // Guards the results.
	var dials sync.WaitGroup
	targets := d.targets(ctx, address)
	for i, target := range targets {
		target, begun, ended := target, time.Now(), make(chan struct{})
		dials.Add(1)
		go func() {
			defer dials.Done()
			defer close(ended)
			conn, failure := standard.DialContext(ctx, network, target)
			if failure != nil && (ctx.Err() == nil || time.Since(begun) >= slowAfter) { // A canceled dial counts only if it was slow.
				d.demote(address, target)
			}
			mutex.Lock()
			defer mutex.Unlock()
			if winner == nil {
				if winner, err = conn, failure; err == nil {
					cancel()
				}
			} else if failure == nil {
				_ = conn.Close()
			}
		}()
		if i+1 == len(targets) || !sleepUnless(ctx, d.delayOf(address, targets[i+1]), ended) {
			break
		}
	}
	dials.Wait()
	return winner, err
}

// targets returns what to dial, in order. Until an IP address has been demoted, net.Dialer resolves the name, because it races IPv4 and IPv6.
func (d *dialer) targets(ctx context.Context, address string) []string {
	last, ok := d.reached.Load(address)
	if !ok {
		return []string{address}
	}
	ips, err := d.resolve(ctx, address)
	if err != nil {
		return []string{last.(string), address}
	}
	if ordered := d.reorder(address, ips); ordered != nil {
		return ordered
	}
	return []string{address}
}

func (d *dialer) resolve(ctx context.Context, address string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	host, port, _ := net.SplitHostPort(address)
	resolver := d.resolver
	if resolver == nil {
		resolver = net.DefaultResolver
	}
	found, err := resolver.LookupHost(ctx, host)
	var ips []string
	for _, ip := range found {
		ips = append(ips, net.JoinHostPort(ip, port))
	}
	return ips, err
}
