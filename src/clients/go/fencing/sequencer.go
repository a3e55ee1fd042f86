package fencing

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The fields are the cluster ID, mode, fencing token, claim ID and name, joined by newlines and encoded as base64url.
var (
	plainForm  = regexp.MustCompile(`^(hf1\.([\w-]+))\.([0-9a-f]{8})$`)              // hf1.<fields>.<CRC-32>
	signedForm = regexp.MustCompile(`^(hf2\.([\w-]+)\.([0-9a-f]{8}))\.([\w-]{86})$`) // hf2.<fields>.<key ID>.<signature>
	encoding   = base64.RawURLEncoding.Strict()
)

const sequencerBytesMax = 1024

type grant struct {
	clusterID, mode, name string
	fence                 int64
}

// parseSequencer does not verify a signature.
func parseSequencer(text string) (grant, bool) {
	if len(text) > sequencerBytesMax {
		return grant{}, false
	}
	match := signedForm.FindStringSubmatch(text)
	if match == nil {
		match = plainForm.FindStringSubmatch(text)
		if match == nil || match[3] != fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(match[1]))) {
			return grant{}, false
		}
	}
	decoded, err := encoding.DecodeString(match[2])
	fields := strings.Split(string(decoded), "\n")
	if err != nil || !utf8.Valid(decoded) || len(fields) != 5 || slices.Contains(fields, "") {
		return grant{}, false
	}
	fence, err := strconv.ParseUint(fields[2], 10, 53)
	isValid := err == nil && strconv.FormatUint(fence, 10) == fields[2] && slices.Contains([]string{"exclusive", "shared", "permits"}, fields[1])
	return grant{clusterID: fields[0], mode: fields[1], name: fields[4], fence: int64(fence)}, isValid
}

func isSigned(text string, keys map[string]ed25519.PublicKey) bool {
	match := signedForm.FindStringSubmatch(text)
	if match == nil || keys[match[3]] == nil {
		return false
	}
	signature, err := encoding.DecodeString(match[4])
	return err == nil && ed25519.Verify(keys[match[3]], []byte(match[1]), signature)
}

// parseKeys returns the Ed25519 public keys in a PEM file, by key ID.
func parseKeys(text []byte) (map[string]ed25519.PublicKey, error) {
	keys := map[string]ed25519.PublicKey{}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		parsed, _ := x509.ParsePKIXPublicKey(block.Bytes)
		if key, ok := parsed.(ed25519.PublicKey); ok {
			hash := sha256.Sum256(block.Bytes)
			keys[hex.EncodeToString(hash[:4])] = key
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("no PEM public key found: use the sequencer.pub file written by `holdfast cert`")
	}
	return keys, nil
}
