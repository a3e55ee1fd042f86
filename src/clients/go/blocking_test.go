//go:build unix

package holdfast

// Nothing that blocks may keep a client from renewing its lease, or from reporting a loss.

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// fullPipe blocks every write until the test ends.
func fullPipe(t *testing.T) *os.File {
	reader, writer, err := os.Pipe()
	check(t, err)
	t.Cleanup(func() { reader.Close() })
	go writer.Write(make([]byte, 1<<21))
	_, err = reader.Read(make([]byte, 1))
	check(t, err)
	return writer
}

func TestAloneRenewsWhileAFileBlocks(t *testing.T) {
	for _, variable := range []string{"HOLDFAST_TOKEN_FILE", "HOLDFAST_CA"} {
		t.Run(variable, func(t *testing.T) {
			useTLS(t)
			file := filepath.Join(t.TempDir(), "file")
			original := os.Getenv(variable)
			check(t, os.Symlink(original, file))
			t.Setenv(variable, file)
			client := newClient(t, Options{})
			lock := mustLock(t, client, "app/"+variable)
			check(t, os.Remove(file))
			check(t, syscall.Mkfifo(file, 0o600))
			fifo, err := os.OpenFile(file, os.O_RDWR, 0)
			check(t, err)
			defer fifo.Close() // Ends the blocked read.
			client.nodes.pool.CloseIdleConnections()

			_, err = lock.session.sendRenewal(background, 0)

			check(t, os.Remove(file))
			check(t, err)
		})
	}
}

func TestAloneReadsAFileAgainAfterABlockedRead(t *testing.T) {
	t.Parallel()
	var reads backgroundRead
	pipe, done := fullPipe(t), make(chan struct{}, 1)
	reads.run(func() error { _, err := pipe.WriteString("x"); return err })
	until(func() bool {
		reads.run(func() error { signal(done); return nil })
		return len(done) > 0
	})
}

func TestAloneWaitsForAConcurrentReadOfAFile(t *testing.T) {
	t.Parallel()
	var reads backgroundRead
	started, done := make(chan struct{}), make(chan struct{}, 1)
	begun := time.Now()
	go reads.run(func() error {
		close(started)
		time.Sleep(20 * time.Millisecond)
		signal(done)
		return nil
	})
	<-started

	reads.run(func() error { return nil })

	if len(done) == 0 && time.Since(begun) < backgroundReadWait {
		t.Error("the second caller continued with the file's old content")
	}
}

func TestAloneConnectsWhileNameLookupsBlock(t *testing.T) {
	_, _, listener := stallingNode(t)
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		unread, _ := net.Pipe()
		return unread, nil
	}}
	d := dialer{resolver: resolver}
	d.reached.Store("node.invalid:1", listener.Addr().String())

	conn, err := d.dial(background, "tcp", "node.invalid:1", func() {})

	check(t, err)
	conn.Close()
}

func TestAloneRenewsAndReportsLossesWhileTheLogAndHooksBlock(t *testing.T) {
	t.Parallel()
	pipe, losses := fullPipe(t), make(chan string, 2)
	client := newClient(t, Options{
		Logger:  slog.New(slog.NewTextHandler(pipe, nil)),
		OnState: func(State) { pipe.WriteString("x") },
		OnEvent: func(_ context.Context, event Event) {
			if event.Kind == Lost {
				losses <- event.Name
				pipe.WriteString("x")
			}
		},
	})
	for _, name := range []string{"blocked/a", "blocked/b"} {
		lock := mustLock(t, client, name)
		client.reportState(StateJeopardy)
		lock.session.logFailure(ErrUnavailable)
		operate(t, client, "/v1/claims/"+lock.claim+":revoke", map[string]any{"reason": "test"})
		lock.session.renewSoon()
		<-lock.Context(background).Done()
		select {
		case <-losses:
		case <-time.After(30 * time.Second):
			t.Fatal("the hook was not called")
		}
	}
}
