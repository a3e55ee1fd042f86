package holdfast

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"
)

// asciiOf undoes the ways in which editors save a token or PEM file. Both are ASCII, so dropping zero bytes decodes UTF-16.
var asciiOf = strings.NewReplacer("\ufeff", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "", "\r", "\n")

func readText(path string) (string, error) {
	content, err := os.ReadFile(path)
	return strings.ReplaceAll(asciiOf.Replace(string(content)), "\n\n", "\n"), err
}

// readToken runs for every request, so that the token can be rotated. While the file is unreadable, the last token stays in use.
func (t *transport) readToken() error {
	if t.tokenFile == "" {
		return nil
	}
	t.credentials.Lock()
	defer t.credentials.Unlock()
	text, err := readText(t.tokenFile)
	if err != nil {
		return fmt.Errorf("HOLDFAST_TOKEN_FILE: %w", err)
	}
	words := strings.Fields(text)
	if len(words) != 1 {
		return fmt.Errorf("%s contains no token: expected a single word that starts with hft_", t.tokenFile)
	}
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
