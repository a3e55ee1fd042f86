package holdfast

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// asciiOf undoes the ways in which editors save a token or PEM file. Both are ASCII, so dropping zero bytes decodes UTF-16.
var asciiOf = strings.NewReplacer("\ufeff", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "", "\r", "\n")

func readText(path string) (string, error) {
	content, err := os.ReadFile(path)
	return strings.ReplaceAll(asciiOf.Replace(string(content)), "\n\n", "\n"), err
}

const backgroundReadWait = 200 * time.Millisecond

// backgroundRead keeps a file that blocks, as on a hung network file system, from blocking renewals.
type backgroundRead struct {
	mutex   sync.Mutex
	pause   atomic.Int64 // In nanoseconds, and zero unless a read is pending. It doubles, because each blocked read keeps a thread.
	started time.Time
}

// run waits only briefly for read, and skips it during the pause. Callers take turns, so that none skips a read that is about to finish.
func (b *backgroundRead) run(read func() error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	pause := time.Duration(b.pause.Load())
	if time.Since(b.started) < pause {
		return
	}
	b.started = time.Now()
	b.pause.Store(int64(max(time.Second, 2*pause)))
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = read()
		b.pause.Store(0)
	}()
	sleepUnless(context.Background(), backgroundReadWait, done)
}

// readToken runs for every request, so that the token can be rotated. While the file is unreadable, the last token stays in use.
func (t *transport) readToken() error {
	if t.tokenFile == "" {
		return nil
	}
	text, err := readText(t.tokenFile)
	if err != nil {
		return fmt.Errorf("HOLDFAST_TOKEN_FILE: %w", err)
	}
	words := strings.Fields(text)
	if len(words) != 1 {
		return fmt.Errorf("%s contains no token: expected a single word that starts with hft_", t.tokenFile)
	}
	t.credentials.Lock()
	defer t.credentials.Unlock()
	t.token = words[0]
	return nil
}

// readCA runs for every connection, so that the CA can be rotated.
func (t *transport) readCA() (err error) {
	if t.caFile == "" {
		return nil
	}
	text, source := t.caFile, "the CA's PEM text"
	if !strings.Contains(text, "-----BEGIN") {
		source = t.caFile
		if text, err = readText(t.caFile); err != nil {
			return fmt.Errorf("HOLDFAST_CA: %w", err)
		}
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		return fmt.Errorf("%s contains no certificate: use the cluster's ca.crt", source)
	}
	t.credentials.Lock()
	defer t.credentials.Unlock()
	t.roots = roots
	return nil
}
