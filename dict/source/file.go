package source

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/maincf"
)

// A file holds the settings of mysql_table(5), pgsql_table(5) or ldap_table(5), and what one reading has to report about them.
type file struct {
	kind     string
	settings map[string]string
	secrets  []string            // must not appear in errors
	memory   *budget.Reservation // limits the entries; may be nil

	login    login // has the settings as they were parsed, even if the reading has dropped one
	pool     *Pool
	pinned   *connection   // if not nil, the reading must use this connection, which is in a snapshot
	received *atomic.Int64 // counts the rows and replies from the server; see cancelWhenIdle

	host    string // see Reading
	notices messageSet
	remarks messageSet

	loginNotices []string // those of the connection that has answered
}

// parseFile parses the text of a file. The path is used only in errors.
func parseFile(kind, path string, text []byte) (*file, error) {
	settings := map[string]string{}
	for line, err := range dict.LogicalLines(dict.Clean(bytes.NewReader(text))) {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if why := dict.SettingDoubt(line); why != "" {
			return nil, fmt.Errorf("%s line %d: %s", path, line.Line, why)
		}
		name, value, ok := strings.Cut(string(line.Text), "=")
		if ok && !line.Comment {
			settings[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
	return newFile(login{kind: kind, settings: settings}), nil
}

// newFile returns a file whose pool is not running, and therefore keeps no connections.
func newFile(l login) *file {
	return &file{
		kind:     l.kind,
		settings: maps.Clone(l.settings),
		secrets:  []string{l.settings["password"], l.settings["bind_pw"]},
		login:    l,
		pool:     new(Pool),
		received: new(atomic.Int64),
	}
}

// words returns the words of a setting, or those of fallback if the setting is empty.
func (f *file) words(name, fallback string) []string {
	return dict.Words(cmp.Or(f.settings[name], fallback))
}

func (f *file) isYes(name string) bool {
	return maincf.IsYes(f.settings[name])
}

// notice adds to Reading.Notices.
func (f *file) notice(format string, args ...any) {
	f.notices.add(fmt.Sprintf(format, args...))
}

// remark adds to Reading.Remarks.
func (f *file) remark(format string, args ...any) {
	f.remarks.add(fmt.Sprintf(format, args...))
}

// noticeIgnored adds a notice for each of the named settings that the file has.
func (f *file) noticeIgnored(why string, names ...string) {
	for _, name := range names {
		if f.settings[name] != "" {
			f.notice("%s has no effect: %s", name, why)
		}
	}
}

// hideSecrets returns an error with the text of err, but without passwords. It cannot wrap err, whose text still has them.
func (f *file) hideSecrets(err error) error {
	// An error may pass here several times, as that of a login does. The remark belongs at the end, once.
	remark := f.strayText()
	text := strings.ReplaceAll(err.Error(), remark, "")
	for _, secret := range f.secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "(password)")
		}
	}
	text += remark
	if errors.Is(err, dict.ErrBadSource) {
		return fmt.Errorf("%w: %s", ErrData, text)
	}
	for _, kind := range []error{ErrConfig, ErrLoginRefused, errUnreachable, budget.ErrExhausted} {
		if errors.Is(err, kind) {
			return redactedError{text: text, kind: kind}
		}
	}
	return errors.New(text)
}

// strayText returns a remark for the end of an error, if a setting has text that is the likely cause. Otherwise it returns "".
func (f *file) strayText() string {
	for _, name := range slices.Sorted(maps.Keys(f.login.settings)) {
		if stray, _ := dict.StrayText(f.login.settings[name]); stray != "" {
			return fmt.Sprintf(" (the %s is part of the value of %s)", stray, name)
		}
	}
	return ""
}

// A redactedError keeps the kind of an error whose text has been replaced.
type redactedError struct {
	text string
	kind error
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.kind }

// maxMessages limits a messageSet, because a directory may have any number of entries with the same defect.
const maxMessages = 30

// A messageSet collects distinct messages. It is safe for concurrent use, and its zero value is empty.
type messageSet struct {
	mu       sync.Mutex // guards messages
	messages map[string]bool
}

func (s *messageSet) add(message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.messages == nil {
		s.messages = map[string]bool{}
	}
	if len(s.messages) < maxMessages {
		s.messages[message] = true
	}
}

func (s *messageSet) sorted() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.messages))
}
