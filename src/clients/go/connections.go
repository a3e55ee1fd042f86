package holdfast

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// connections tracks the pool's connections, because net/http cannot close only the idle ones to one node.
type connections struct {
	mutex sync.Mutex
	open  map[*connection]struct{}
}

// connection is a TCP connection. The mutex of its owner guards the last two fields.
type connection struct {
	net.Conn
	owner  *connections
	origin string
	host   string // As it was dialed, with the port.
	users  int    // The next request may get it just before the last one has returned.
	usedAt time.Time
}

// demand describes a request to the dial that it causes, which net/http runs on another goroutine and may let outlive the request.
type demand struct {
	origin                   string
	isKeepAlive              bool
	wanted                   context.Context // Ends if the request fails. After a success, a handshake in flight completes for the next one.
	abandon                  context.CancelFunc
	onUnreached, onConnected func()
	route                    *route

	mutex     sync.Mutex
	connected chan struct{} // Renewed if net/http retries on another connection.
}

type demandKey struct{}

func demandIn(ctx context.Context) *demand { return ctx.Value(demandKey{}).(*demand) }

// nextConnection returns a channel that is closed once the request has a connection, such as one that has become idle.
func (d *demand) nextConnection() chan struct{} {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	return d.connected
}

// roundTrip returns the response with its whole body.
func (all *connections) roundTrip(pool *http.Transport, message *http.Request, d *demand) (*http.Response, []byte, error) {
	var used *connection
	sent := time.Now().Round(0)
	ctx := httptrace.WithClientTrace(context.WithValue(message.Context(), demandKey{}, d), &httptrace.ClientTrace{
		GetConn: func(string) {
			d.mutex.Lock()
			defer d.mutex.Unlock()
			d.connected = make(chan struct{})
		},
		GotConn: func(info httptrace.GotConnInfo) {
			if secure, ok := info.Conn.(*tls.Conn); ok {
				info.Conn = secure.NetConn()
			}
			used = info.Conn.(*connection)
			used.addUsers(1)
			d.route.connection.Store(used)
			d.onConnected()
			close(d.nextConnection())
		},
	})
	received, err := pool.RoundTrip(message.WithContext(ctx))
	if used != nil {
		defer used.addUsers(-1)
	}
	if err != nil {
		return nil, nil, err
	}
	defer received.Body.Close()
	body, err := io.ReadAll(received.Body)
	if time.Now().Round(0).Sub(sent) > pool.IdleConnTimeout { // A response that is read after a freeze may have arrived before it.
		_ = used.Close()
	}
	return received, body, err
}

// track returns a connection whose only user is the dial.
func (all *connections) track(conn net.Conn, origin, host string) *connection {
	c := &connection{Conn: conn, owner: all, origin: origin, host: host, users: 1}
	all.mutex.Lock()
	defer all.mutex.Unlock()
	all.open[c] = struct{}{}
	return c
}

// closeIdle closes the idle connections that have not been used since that time.
func (all *connections) closeIdle(address string, since time.Time) {
	origin, _ := addressOf(address)
	all.mutex.Lock()
	defer all.mutex.Unlock()
	for c := range all.open {
		if c.origin == origin && c.users == 0 && !c.usedAt.After(since) {
			delete(all.open, c)
			_ = c.Conn.Close() // Its pool is reading from it, and so notices.
		}
	}
}

func (c *connection) addUsers(count int) {
	c.owner.mutex.Lock()
	defer c.owner.mutex.Unlock()
	c.users, c.usedAt = c.users+count, time.Now()
}

func (c *connection) Close() error {
	c.owner.mutex.Lock()
	delete(c.owner.open, c)
	c.owner.mutex.Unlock()
	return c.Conn.Close()
}
