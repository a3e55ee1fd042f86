package holdfast

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
)

// threeAddresses resolves every name to 127.0.0.1, .2 and .3, and listens on one port of each. It returns a dialer that has demoted the last.
func threeAddresses(t *testing.T) (d *dialer, host string, listeners []*net.TCPListener) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go serveLookup(server)
		return client, nil
	}}
	port := 0
	for _, last := range []byte{1, 2, 3} {
		listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, last), Port: port})
		check(t, err)
		t.Cleanup(func() { listener.Close() })
		listeners, port = append(listeners, listener), listener.Addr().(*net.TCPAddr).Port
	}
	d, host = &dialer{resolver: resolver}, "nodes.test.:"+strconv.Itoa(port)
	d.reached.Store(host, listeners[2].Addr().String())
	d.demote(host, listeners[2].Addr().String())
	return d, host, listeners
}

// serveLookup responds to one DNS query on a stream (RFC 1035 §4).
func serveLookup(conn net.Conn) {
	defer conn.Close()
	var length uint16
	_ = binary.Read(conn, binary.BigEndian, &length)
	query := make([]byte, length)
	if _, err := io.ReadFull(conn, query); err != nil || length == 0 {
		return
	}
	question := query[12 : 12+len("\x05nodes\x04test\x00")+4]
	message := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question...)
	if isIPv4 := question[len(question)-3] == 1; isIPv4 {
		for _, last := range []byte{1, 2, 3} {
			message[7]++
			message = append(message, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, last)
		}
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
}

func setBacklog(t *testing.T, listener *net.TCPListener, backlog int) {
	raw, err := listener.SyscallConn()
	check(t, err)
	check(t, raw.Control(func(socket uintptr) { err = syscall.Listen(int(socket), backlog) }))
	check(t, err)
}

// dropPackets fills the accept queue, so that the kernel ignores new connections.
func dropPackets(t *testing.T, listeners ...*net.TCPListener) {
	for _, listener := range listeners {
		setBacklog(t, listener, 0)
		filler, err := net.Dial("tcp", listener.Addr().String())
		check(t, err)
		t.Cleanup(func() { filler.Close() })
	}
}

func TestAloneDialsTheNextAddressBesideASlowOne(t *testing.T) {
	d, host, listeners := threeAddresses(t)
	dropPackets(t, listeners...)
	var slow atomic.Int32

	conn, err := d.dial(background, "tcp", host, func() {
		if slow.Add(1) == 2 {
			setBacklog(t, listeners[0], 8)
		}
	})

	check(t, err)
	defer conn.Close()
	if conn.RemoteAddr().String() != listeners[0].Addr().String() {
		t.Errorf("connected to %s", conn.RemoteAddr())
	}
}

func TestAloneReachesADemotedAddressIfTheOthersFail(t *testing.T) {
	d, host, listeners := threeAddresses(t)
	dropPackets(t, listeners[0])
	listeners[1].Close()

	conn, err := d.dial(background, "tcp", host, func() {})

	check(t, err)
	conn.Close()
	if next := d.targets(background, host); next[0] != listeners[2].Addr().String() {
		t.Errorf("the next dial tries %v", next)
	}
}

func TestAloneDemotesAnAddressWhoseSlowDialIsCanceled(t *testing.T) {
	d, host, listeners := threeAddresses(t)
	dropPackets(t, listeners...)
	ctx, cancel := context.WithCancel(background)
	defer cancel()

	if _, err := d.dial(ctx, "tcp", host, cancel); err == nil {
		t.Fatal("it connected")
	}

	if demoted := d.demoted[host]; len(demoted) < 2 {
		t.Errorf("only %v is demoted", demoted)
	}
}
