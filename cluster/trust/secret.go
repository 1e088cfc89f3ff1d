package trust

import (
	"bytes"
	"cmp"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"postraft/dict/private"
)

const (
	minSecret  = 32 // characters
	maxSecrets = 8
)

// ErrUnknownKey says that no secret has the given fingerprint.
var ErrUnknownKey = errors.New("no such key")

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

// Fingerprints returns the fingerprints of the secrets, in the same order.
func (s Secrets) Fingerprints() []string {
	prints := make([]string, len(s))
	for i, secret := range s {
		prints[i] = Fingerprint(secret)
	}
	return prints
}

// Use returns the secrets with the one that has this fingerprint in the first place.
func (s Secrets) Use(fingerprint string) (Secrets, error) {
	i, err := s.index(fingerprint)
	if err != nil {
		return nil, err
	}
	return slices.Insert(slices.Delete(slices.Clone(s), i, i+1), 0, s[i]), nil
}

// Remove returns the secrets without the one that has this fingerprint. The secret in use cannot be removed.
func (s Secrets) Remove(fingerprint string) (Secrets, error) {
	i, err := s.index(fingerprint)
	if err != nil {
		return nil, err
	}
	if i == 0 {
		return nil, fmt.Errorf("key %s is in use; use another one first", fingerprint)
	}
	return slices.Delete(slices.Clone(s), i, i+1), nil
}

func (s Secrets) index(fingerprint string) (int, error) {
	i := slices.Index(s.Fingerprints(), fingerprint)
	if i < 0 {
		return 0, fmt.Errorf("%w: %s; this node has: %s", ErrUnknownKey, fingerprint, s)
	}
	return i, nil
}

// ParseSecrets reads the text of a secret file. Each line contains one secret, the one in use first. Empty lines and lines
// that begin with # are ignored.
func ParseSecrets(text []byte) (Secrets, error) {
	var s Secrets
	for i, line := range bytes.Split(text, []byte("\n")) {
		secret := secretIn(line)
		switch {
		case secret == "":
		case len(secret) < minSecret:
			return nil, fmt.Errorf("line %d: a secret of %d characters; it needs at least %d; make one with: postraft keygen", i+1,
				len(secret), minSecret)
		case strings.Contains(secret, " #") || strings.Contains(secret, "\t#"):
			return nil, fmt.Errorf("line %d: a comment needs a line of its own", i+1)
		case slices.Contains(s, secret):
			return nil, fmt.Errorf("line %d repeats an earlier secret", i+1)
		default:
			s = append(s, secret)
		}
	}
	switch {
	case len(s) == 0:
		return nil, errors.New("no cluster secret; make one with: postraft keygen")
	case len(s) > maxSecrets:
		return nil, fmt.Errorf("%d secrets; a node accepts at most %d", len(s), maxSecrets)
	}
	return s, nil
}

// secretIn returns the secret in a line of a secret file, or "" if there is none.
func secretIn(line []byte) string {
	line = bytes.TrimSpace(line)
	if bytes.HasPrefix(line, []byte("#")) {
		return ""
	}
	return string(line)
}

// ReadSecretFile returns the secrets in a file (see ParseSecrets). Only the file's owner and group may have access to it,
// because a secret is all that is needed to join the cluster.
func ReadSecretFile(path string) (Secrets, error) {
	text, _, err := private.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("read secret file: %w; make one with: postraft keygen, and copy it to every node", err)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("read secret file: %w; the agent's user must be able to read it: run the agent as that user, or: "+
			"chgrp postraft %s && chmod 640 %s", err, path, path)
	case err != nil:
		return nil, fmt.Errorf("read secret file: %w", err)
	}
	s, err := ParseSecrets(text)
	if err != nil {
		err = fmt.Errorf("secret file %s: %w", path, err)
	}
	return s, err
}

// AddToFile adds a new secret at the end of a secret file, and returns its fingerprint.
func AddToFile(path string) (fingerprint string, err error) {
	secret := NewSecret()
	err = EditFile(path, func(s Secrets) (Secrets, error) { return append(s, secret), nil })
	return Fingerprint(secret), err
}

// EditFile changes the secrets in a secret file. Comments, owner and mode stay. The file is replaced atomically. If path is a
// symbolic link, the file that it points to is replaced. A lock on the directory keeps two edits apart.
func EditFile(path string, change func(Secrets) (Secrets, error)) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("edit secret file: %w", err)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("edit secret file: %w", err)
	}
	defer dir.Close()
	lockErr := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	text, info, readErr := private.ReadFile(path)
	before, parseErr := ParseSecrets(text)
	if err := cmp.Or(lockErr, readErr, parseErr); err != nil {
		return fmt.Errorf("edit secret file %s: %w", path, err)
	}
	after, err := change(before)
	if err != nil || slices.Equal(before, after) {
		return err
	}
	text = replaceSecrets(text, after)
	if _, err := ParseSecrets(text); err != nil {
		return fmt.Errorf("edit secret file %s: %w", path, err)
	}
	temp := path + "." + rand.Text() // root may edit the file: no other user can have put a link there
	return private.ReplaceFile(path, temp, func(f *os.File) error {
		_, err := f.Write(text)
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && err == nil {
			err = f.Chown(int(stat.Uid), int(stat.Gid))
		}
		return errors.Join(err, f.Chmod(info.Mode().Perm()))
	})
}

// replaceSecrets returns the text of a secret file with other secrets in the lines that contain one. Further secrets are
// added at the end.
func replaceSecrets(text []byte, secrets Secrets) []byte {
	var lines [][]byte
	for _, line := range bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n")) {
		if secretIn(line) != "" {
			if len(secrets) == 0 {
				continue
			}
			line, secrets = []byte(secrets[0]), secrets[1:]
		}
		lines = append(lines, line)
	}
	for _, secret := range secrets {
		lines = append(lines, []byte(secret))
	}
	return append(bytes.Join(lines, []byte("\n")), '\n')
}
