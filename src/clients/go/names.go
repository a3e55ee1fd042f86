package holdfast

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// NameOf encodes any string, such as a customer ID or a path, as one segment of a lock name. Different strings give different names, and
// simple IDs are unchanged. The result equals that of nameOf in the TypeScript client.
func NameOf(text string) string {
	const lengthMax, hashBytes = 200, 16
	var encoded strings.Builder
	for i, b := range []byte(text) {
		isAlphanumeric := 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9'
		if isAlphanumeric || b == '@' || b == '-' || i > 0 && (b == '.' || b == '_') {
			encoded.WriteByte(b)
		} else {
			fmt.Fprintf(&encoded, "~%02X", b)
		}
	}
	name := encoded.String()
	if name == "" {
		return "~"
	}
	if len(name) <= lengthMax {
		return name
	}
	name = name[:lengthMax-2*hashBytes-2]
	if escape := strings.LastIndexByte(name, '~'); escape >= len(name)-2 {
		name = name[:escape]
	}
	hash := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s~-%x", name, hash[:hashBytes])
}

// trimName removes the whitespace around the segments of a name, as the cluster does.
func trimName(name string) string {
	segments := strings.Split(name, "/")
	for i, segment := range segments {
		segments[i] = strings.TrimFunc(segment, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
	}
	return strings.Join(segments, "/")
}

// indexOf returns the position of the named resource, or -1.
func indexOf(resources []resourceView, name string) int {
	trimmed := trimName(name)
	return slices.IndexFunc(resources, func(r resourceView) bool { return r.name() == name || r.name() == trimmed })
}

func lockPath(name string) string { return "/v1/locks/" + url.PathEscape(name) }

func semaphorePath(name string) string { return "/v1/semaphores/" + url.PathEscape(name) }

// queryEscape avoids "+" for a space, which only form decoders understand.
func queryEscape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
