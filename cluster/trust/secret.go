package trust

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log/slog"
	"strings"
)

// NewSecret returns a new secret: 256 random bits in URL-safe base64.
func NewSecret() string {
	var b [32]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}

// derive returns a key of this many bytes that is derived from a secret for one purpose (HKDF, RFC 5869).
func derive(secret, purpose string, size int) []byte {
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "postraft "+purpose+" 1", size)
	if err != nil {
		panic(err) // only if size is too large for HKDF
	}
	return key
}

// Fingerprint returns the name of a secret, which does not reveal it: 64 bits in hexadecimal.
func Fingerprint(secret string) string { return fmt.Sprintf("%x", derive(secret, "fingerprint", 8)) }

// Secrets are the secrets of a node. The first one is in use, the others are accepted.
type Secrets []string

// String, GoString and LogValue return fingerprints, so that no secret appears in a log or message.
func (s Secrets) String() string       { return strings.Join(s.Fingerprints(), " ") }
func (s Secrets) GoString() string     { return s.String() }
func (s Secrets) LogValue() slog.Value { return slog.StringValue(s.String()) }

// DeriveKeys returns a 256-bit key for each secret, in the same order. Keys for different purposes are unrelated.
func (s Secrets) DeriveKeys(purpose string) [][]byte {
	keys := make([][]byte, len(s))
	for i, secret := range s {
		keys[i] = derive(secret, purpose, sha256.Size)
	}
	return keys
}

// Fingerprints returns the fingerprints of the secrets, in the same order.
func (s Secrets) Fingerprints() []string {
	prints := make([]string, len(s))
	for i, secret := range s {
		prints[i] = Fingerprint(secret)
	}
	return prints
}
