package holdfast

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

func readText(path string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, isUTF8 := decodeText(content)
	if !isUTF8 {
		return "", fmt.Errorf("%s is not UTF-8 text: save it as UTF-8", path)
	}
	return text, nil
}

// decodeText drops a byte order mark. It rejects NUL, because UTF-16 without a mark would otherwise pass as UTF-8.
func decodeText(content []byte) (text string, isUTF8 bool) {
	return strings.TrimPrefix(string(content), "\ufeff"), utf8.Valid(content) && !slices.Contains(content, 0)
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

var tokenSyntax = regexp.MustCompile(`^[!-~]+$`)

// readToken runs for every request, so that the token can be rotated. While the file is unreadable, the last token stays in use.
func (t *transport) readToken() error {
	if t.tokenFile == "" {
		return nil
	}
	text, err := readText(t.tokenFile)
	if err != nil {
		return fmt.Errorf("HOLDFAST_TOKEN_FILE: %w", err)
	}
	token := strings.TrimSpace(text)
	if !tokenSyntax.MatchString(token) {
		return fmt.Errorf("%s contains no token: expected a single word that starts with hft_", t.tokenFile)
	}
	t.credentials.Lock()
	defer t.credentials.Unlock()
	t.token = token
	return nil
}

// readCA runs for every connection, so that the CA can be rotated.
func (t *transport) readCA() (err error) {
	if t.caFile == "" {
		return nil
	}
	text, source := t.caFile, "Options.CA"
	if t.caFile == os.Getenv("HOLDFAST_CA") {
		source = "HOLDFAST_CA"
	}
	if !strings.Contains(text, "-----BEGIN") {
		if text, err = readText(t.caFile); err != nil {
			return fmt.Errorf("%s: %w", source, err)
		}
		source += " points to " + t.caFile + ", which"
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(strings.Join(extractCertificates(text), ""))) {
		return fmt.Errorf("%s contains no valid PEM certificate: use the cluster's ca.crt", source)
	}
	t.credentials.Lock()
	defer t.credentials.Unlock()
	t.roots = roots
	return nil
}

var (
	pemBlock   = regexp.MustCompile(`-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----([^-]*)-----END ([A-Z0-9 ]+)-----`)
	pemComment = regexp.MustCompile(`#[^\r\n]*`) // An escaped line break does not end it, because it may be within a certificate.
	pemSpacing = regexp.MustCompile(`\\+[nr]|[ \t\n\v\f\r\x{a0}]`)
	pemBase64  = regexp.MustCompile(`^[A-Za-z0-9+/=]+$`)
)

// extractCertificates returns each certificate as a well-formed PEM block. It does not check that it is valid X.509.
func extractCertificates(text string) []string {
	certificates := []string{}
	for _, block := range pemBlock.FindAllStringSubmatch(pemComment.ReplaceAllString(text, "#"), -1) {
		label, body := block[1], pemSpacing.ReplaceAllString(block[2], "")
		// Dropping other characters too would trust a certificate that is commented out.
		if label != block[3] || !pemBase64.MatchString(body) {
			continue
		}
		var lines strings.Builder
		for start := 0; start < len(body); start += 64 {
			lines.WriteString(body[start:min(start+64, len(body))] + "\n")
		}
		certificates = append(certificates, "-----BEGIN "+label+"-----\n"+lines.String()+"-----END "+label+"-----\n")
	}
	return certificates
}
