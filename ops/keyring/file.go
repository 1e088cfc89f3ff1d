package keyring

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"postraft/cluster/trust"
	"postraft/dict/base/private"
	"postraft/dict/base/safefile"
	"postraft/ops/api"
)

const (
	minSecret  = 32 // characters
	maxSecrets = 8
)

// parseFile reads the text of a secret file. Each line contains one secret, the one in use first. Empty lines and lines
// that begin with # are ignored.
func parseFile(text []byte) (trust.Secrets, error) {
	var s trust.Secrets
	for i, line := range bytes.Split(text, []byte("\n")) {
		secret := secretIn(line)
		switch {
		case secret == "":
		case len(secret) < minSecret:
			return nil, fmt.Errorf("line %d: the secret has %d characters, but needs at least %d; generate one with: postraft keygen", i+1,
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
		return nil, errors.New("no cluster secret; generate one with: postraft keygen")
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

// ReadFile returns the secrets in a file (see parseFile). Only the file's owner and group may have access to it,
// because a secret is all that is needed to join the cluster.
func ReadFile(path string) (trust.Secrets, error) {
	text, _, err := private.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("read secret file: %w; generate one with: postraft keygen; then copy it to every node, "+
			"at that path or the one that --secret-file gives", err)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("read secret file: %w; the agent's user must be able to read it: run the agent as that user, or: "+
			"chgrp postraft %s && chmod 640 %s", err, path, path)
	case err != nil:
		return nil, fmt.Errorf("read secret file: %w", err)
	}
	s, err := parseFile(text)
	if err != nil {
		err = fmt.Errorf("secret file %s: %w", path, err)
	}
	return s, err
}

// AddToFile adds a new secret at the end of a secret file, and returns its fingerprint.
func AddToFile(path string) (fingerprint string, err error) {
	secret := trust.NewSecret()
	err = editFile(path, func(secrets trust.Secrets) (trust.Secrets, error) {
		if len(secrets) >= maxSecrets {
			return nil, api.Errorf(api.Refused, "secret file %s already has %d secrets, and a node accepts no more", path, len(secrets)).
				AdviseUnchanged("find an unused one with: postraft keyring list; remove it with: postraft keyring remove FINGERPRINT")
		}
		return append(secrets, secret), nil
	})
	if err != nil {
		return "", err
	}
	return trust.Fingerprint(secret), nil
}

// KeepOnly removes all secrets but one from a secret file.
func KeepOnly(path, fingerprint string) error {
	return editFile(path, func(secrets trust.Secrets) (trust.Secrets, error) {
		index := slices.Index(secrets.Fingerprints(), fingerprint)
		if index < 0 {
			return nil, fmt.Errorf("edit secret file %s: %w: %s", path, errUnknownKey, fingerprint)
		}
		return trust.Secrets{secrets[index]}, nil
	})
}

// editFile changes the secrets in a secret file. Comments, owner and mode stay. The file is replaced atomically. If path is a
// symbolic link, the file that it points to is replaced. A lock on the directory keeps two edits apart.
func editFile(path string, change func(trust.Secrets) (trust.Secrets, error)) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("edit secret file: %w", err)
	}
	dir, err := os.Open(filepath.Dir(target))
	if err != nil {
		return fmt.Errorf("edit secret file: %w", err)
	}
	defer dir.Close()
	lockErr := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	text, info, readErr := private.ReadFile(path)
	before, parseErr := parseFile(text)
	if err := cmp.Or(lockErr, readErr, parseErr); err != nil {
		return &fs.PathError{Op: "edit secret file", Path: path, Err: err}
	}
	after, err := change(before)
	if err != nil || slices.Equal(before, after) {
		return err
	}
	text = replaceSecrets(text, after)
	if _, err := parseFile(text); err != nil {
		return fmt.Errorf("edit secret file %s: %w", path, err)
	}
	// The owner is explicit, so that a user who cannot keep it gets an error, and does not lock the agent out.
	owner := info.Sys().(*syscall.Stat_t)
	return safefile.Write(path, text, safefile.Options{
		Owner:    &safefile.Owner{UID: int(owner.Uid), GID: int(owner.Gid)},
		TempName: filepath.Base(target) + ".postraft-new",
	})
}

// replaceSecrets returns the text of a secret file with other secrets in the lines that contain one. Further secrets are
// added at the end.
func replaceSecrets(text []byte, secrets trust.Secrets) []byte {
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
