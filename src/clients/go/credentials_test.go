package holdfast

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnreadableCA(t *testing.T) {
	const notX509 = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	file := filepath.Join(t.TempDir(), "ca.crt")
	for _, text := range []string{notX509, notX509[:32], strings.ReplaceAll(notX509, "CERTIFICATE", "PRIVATE KEY")} {
		check(t, os.WriteFile(file, []byte(text), 0o600))
		for source, given := range map[string]struct{ option, variable string }{
			"Options.CA":     {option: text},
			"HOLDFAST_CA":    {variable: text},
			file + ", which": {variable: file},
		} {
			t.Setenv("HOLDFAST_CA", given.variable)
			_, err := New(Options{CA: given.option})
			if err == nil || !strings.Contains(err.Error(), source+" contains no valid PEM certificate") {
				t.Errorf("%s: %v", source, err)
			}
		}
	}
}
