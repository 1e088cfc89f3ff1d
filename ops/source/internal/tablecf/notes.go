package tablecf

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/ops/source/internal/dberr"
)

// maxMessages limits the notices and the remarks, because a directory may have any number of entries with the same defect.
const maxMessages = 30

// Notes collect what one reading of a table has to tell the operator, and the passwords that it must not reveal.
//
// A notice calls for a correction, as in "tls_ciphers has no effect". It names no key, so it may be logged. A remark helps to interpret
// a comparison with Postfix. It may name entries, so it must not be logged.
//
// Notes are safe for concurrent use.
type Notes struct {
	file *File

	mu      sync.Mutex // guards the fields below
	notices map[string]bool
	remarks map[string]bool
	secrets []string
}

// NewNotes returns empty notes about a file.
func NewNotes(file *File) *Notes {
	return &Notes{
		file:    file,
		notices: map[string]bool{},
		remarks: map[string]bool{},
	}
}

// Notice adds a notice, unless it is already there.
func (n *Notes) Notice(format string, args ...any) {
	n.add(n.notices, fmt.Sprintf(format, args...))
}

// NoticeIgnored adds a notice for each of the named settings that the file has. why says why they have no effect.
func (n *Notes) NoticeIgnored(why string, names ...string) {
	for _, name := range names {
		if n.file.Get(name) != "" {
			n.Notice("%s has no effect: %s", name, why)
		}
	}
}

// Remark adds a remark, unless it is already there.
func (n *Notes) Remark(format string, args ...any) {
	n.add(n.remarks, fmt.Sprintf(format, args...))
}

func (n *Notes) add(messages map[string]bool, message string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(messages) < maxMessages {
		messages[message] = true
	}
}

// Notices returns the notices, sorted.
func (n *Notes) Notices() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.notices))
}

// Remarks returns the remarks, sorted.
func (n *Notes) Remarks() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.remarks))
}

// AddSecrets records passwords that Redact must remove.
func (n *Notes) AddSecrets(secrets ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, secret := range secrets {
		if secret != "" {
			n.secrets = append(n.secrets, secret)
		}
	}
}

// Secrets returns the passwords that have been recorded.
func (n *Notes) Secrets() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.secrets)
}

// A hintedError is an error without passwords, followed by a hint about the file of settings.
type hintedError struct {
	err  error
	hint string // may be empty
}

func (e hintedError) Error() string {
	return e.err.Error() + e.hint
}

func (e hintedError) Unwrap() error {
	return e.err
}

// Redact is like HidePasswords, but ends the error with a hint if a setting has stray text. The same hint is not added twice.
func (n *Notes) Redact(err error) error {
	hint := n.strayTextHint()
	if earlier, isHinted := err.(hintedError); isHinted && earlier.hint == hint {
		err = earlier.err
	}
	return hintedError{err: n.HidePasswords(err), hint: hint}
}

// HidePasswords returns an error that may be logged. Servers and libraries quote their input, so the text of err may have a password.
// The result therefore does not wrap err, but only the sentinel errors that say what kind of failure it is. There can be several, if
// the hosts of a table have failed in different ways.
func (n *Notes) HidePasswords(err error) error {
	text := err.Error()
	for _, secret := range n.Secrets() {
		text = strings.ReplaceAll(text, secret, "(password)")
	}

	if errors.Is(err, dict.ErrBadSource) {
		return fmt.Errorf("%w: %s", dberr.ErrData, text)
	}
	kinds := []error{
		dberr.ErrConfig, dberr.ErrData, dberr.ErrLoginRefused, dberr.ErrWrites, dberr.ErrUnreachable, dberr.ErrTooSlow,
		dberr.ErrLookupDenied, budget.ErrExhausted,
	}
	redacted := errors.New(text)
	for _, kind := range kinds {
		if errors.Is(err, kind) {
			redacted = dberr.WithKind(kind, redacted)
		}
	}
	return redacted
}

// strayTextHint returns a hint for the end of an error if a value has quotes or a comment, which Postfix takes for a part of it. Otherwise
// it returns "".
func (n *Notes) strayTextHint() string {
	for _, name := range n.file.Names() {
		if stray, _ := dict.StrayText(n.file.Get(name)); stray != "" {
			return fmt.Sprintf(" (the %s is part of the value of %s)", stray, name)
		}
	}
	return ""
}
