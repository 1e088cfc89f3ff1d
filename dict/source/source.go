// Package source reads all entries of a table from where a site keeps them: from an SQL or LDAP server, described by a file in
// the format of mysql_table(5), pgsql_table(5) or ldap_table(5), or from the output of a command. For a table of another
// cluster it only parses the settings.
//
// The entries are the answers that Postfix would get from the server with the same file, including the order of the values.
// Where a table cannot reproduce Postfix's behaviour, the reading has a notice or fails.
//
// Files are parsed again for each reading, so a new password needs no restart. Errors and names never contain a password.
package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/budget"
)

var (
	// ErrConfig means that the configuration of a source is wrong.
	ErrConfig = errors.New("invalid source configuration")

	// ErrData means that a table cannot hold the entries of a source.
	ErrData = errors.New("invalid entries")
)

// The kinds of sources.
const (
	kindMySQL    = "mysql"
	kindPgSQL    = "pgsql"
	kindLDAP     = "ldap"
	kindCommand  = "command"
	kindRemote   = "postraft"
	kindFallback = "fallback"
)

// A Source says where to read a table: mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE, or command:PROGRAM ARGUMENT...
// The prefix fallback: before one of the first three asks for a fallback copy; see fallback.go.
type Source struct {
	kind string // the part before the colon
	what string // the part after the colon

	// Text is used instead of the content of FILE. FromQuery sets it for a file that does not exist yet.
	Text string

	// Store supplies the settings of a source that has a Duplicate. With nil, they are read from that file.
	Store Store

	// HasSecretValues makes a fallback copy store only which keys have a value, even if FILE lacks the setting secret_values.
	HasSecretValues bool

	// Memory limits what Read may take. Nil means no limit.
	Memory *budget.Reservation

	// Pool keeps the connection to a server between calls of Read. With nil, each call logs in.
	Pool *Pool
}

// Parse checks only the syntax of a source; see Check for the rest.
func Parse(text string) (Source, error) {
	kind, what, _ := strings.Cut(text, ":")
	source := Source{kind: kind, what: what}
	if source.IsFallback() {
		if server, err := Parse(what); err != nil || !server.IsServer() {
			return Source{}, errors.New("want fallback: before mysql:FILE, pgsql:FILE or ldap:FILE, with an absolute path")
		}
		return source, nil
	}
	isKnown := source.IsServer() || source.IsRemote() || kind == kindCommand
	if !isKnown || !filepath.IsAbs(what) {
		return Source{}, errors.New("want mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE or command:PROGRAM, with an absolute path")
	}
	return source, nil
}

// IsServer reports whether the source is an SQL or LDAP server.
func (s Source) IsServer() bool {
	return s.kind == kindMySQL || s.kind == kindPgSQL || s.kind == kindLDAP
}

// String returns the source without the arguments of a command, which may be secret.
func (s Source) String() string {
	if s.kind == kindCommand {
		return kindCommand + ":" + s.program()
	}
	return s.kind + ":" + s.what
}

// Check returns an ErrConfig if the source cannot be read as it is configured. It does not contact a server.
func (s Source) Check() error {
	if s.IsRemote() {
		_, err := s.Remote()
		return err
	}

	var err error
	switch s.kind {
	case kindCommand:
		_, err = exec.LookPath(s.program())
	case kindFallback:
		_, _, err = s.openFallback()
	default:
		_, err = s.open()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return nil
}

// AsksForAll reports whether the source's file has dump_query or dump_filter.
func (s Source) AsksForAll() bool {
	text, err := os.ReadFile(s.what)
	if err != nil {
		return false
	}
	f, err := parseFile(s.kind, s.what, text)
	return err == nil && f.settings[dumpSetting(s.kind)] != ""
}

// dumpSetting returns the name of the setting that selects all entries on a kind of server.
func dumpSetting(kind string) string {
	if kind == kindLDAP {
		return "dump_filter"
	}
	return "dump_query"
}

// open parses the file of a server, and checks that it says how to read all entries.
func (s Source) open() (*file, error) {
	text, err := s.settingsText()
	if err != nil {
		return nil, err
	}
	f, err := parseFile(s.kind, s.what, text)
	if err != nil {
		return nil, err
	}
	if err := f.checkFormat(); err != nil {
		return nil, err
	}

	switch {
	case f.settings[dumpSetting(s.kind)] != "":
		return f, nil
	case s.kind != kindLDAP || f.settings["query_filter"] == "" || f.settings["key_attribute"] != "":
		return nil, fmt.Errorf("%s has no %s, which selects all entries", s.what, dumpSetting(s.kind))
	}
	if _, err := parseQueryFilter(f.settings["query_filter"]); err != nil {
		return nil, fmt.Errorf("%s has no dump_filter, and needs one because %w", s.what, err)
	}
	return f, nil
}

// A Reading is the content of a source.
type Reading struct {
	dict.Content

	// Host is the SQL or LDAP server that has answered. It is empty for a command.
	Host string

	// Notices describe where the table differs from what Postfix would do with the same file. They call for a correction, and
	// contain no keys, so they can be logged.
	Notices []string

	// Deviations are those of the Notices that concern the answers, and not only the connection.
	Deviations []string

	// Remarks help a person to interpret a comparison with Postfix. They may name entries, so they must not be logged.
	Remarks []string
}

// Read returns the content for a table of the given type. It never returns a part of the content. It counts its progress in
// rows, and calls find to query the tables in the setting "domain".
func (s Source) Read(ctx context.Context, typ string, rows *atomic.Int64, find Finder) (*Reading, error) {
	if s.IsRemote() || s.IsFallback() {
		return nil, fmt.Errorf("%w: %s is not a Postfix table", ErrConfig, s)
	}
	if s.kind == kindCommand {
		return s.runCommand(ctx, typ, rows)
	}

	f, err := s.openForReading(typ)
	if err != nil {
		return nil, err
	}
	reading, err := f.read(ctx, rows, find)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, f.hideSecrets(err)
	}
	return reading, nil
}

// openForReading opens the file of a server, for a table of the given type.
func (s Source) openForReading(typ string) (*file, error) {
	f, err := s.open()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if dict.IsPattern(typ) {
		return nil, fmt.Errorf("%w: the source of a %s table must be a command", ErrConfig, typ)
	}

	f.memory = s.Memory
	if s.Pool != nil {
		f.pool = s.Pool
	}
	if isFromMigration := strings.HasSuffix(s.what, CopySuffix); isFromMigration {
		f.noticeUncertainSettings()
	}
	return f, nil
}

// read returns all entries of a server. An error may contain a password.
func (f *file) read(ctx context.Context, rows *atomic.Int64, find Finder) (*Reading, error) {
	entries, err := f.collect(ctx, rows, find)
	if isUnconvertible(err) && f.settings["encoding"] != "" {
		// Postfix fails only for the key of the offending row, whereas the whole dump fails here.
		f.noticeIgnored("it cannot represent a character in one of the rows, so all rows are read as UTF8", "encoding")
		delete(f.settings, "encoding")
		entries, err = f.collect(ctx, rows, find)
	}
	if err != nil {
		return nil, err
	}
	return &Reading{
		Content:    entries,
		Host:       f.host,
		Notices:    slices.Concat(f.notices.sorted(), f.loginNotices),
		Deviations: f.notices.sorted(),
		Remarks:    f.remarks.sorted(),
	}, nil
}
