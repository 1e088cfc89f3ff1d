package source

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"postraft/dict/budget"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/drivers"
	"postraft/ops/source/internal/reader"
	"postraft/ops/source/internal/tablecf"
)

var (
	// ErrConfig means that the configuration of a source is wrong.
	ErrConfig = dberr.ErrConfig

	// ErrData means that a table cannot hold the entries of a source.
	ErrData = dberr.ErrData

	// ErrLoginRefused means that a server has refused the login, or that the handshake has failed. Trying again may lock Postfix out.
	ErrLoginRefused = dberr.ErrLoginRefused

	// ErrLookupDenied means that the account lacks a privilege that Postfix's own query needs.
	ErrLookupDenied = dberr.ErrLookupDenied

	// ErrUnreachable means that a login has failed without being refused. With several hosts, an error can be both this and ErrLoginRefused.
	ErrUnreachable = dberr.ErrUnreachable

	// ErrWrites means that Postfix's query, or one that is derived from it, has tried to change the database.
	ErrWrites = dberr.ErrWrites

	// ErrUnsafeEdit means that an edit of Postfix's file would let its author use the agent's rights.
	ErrUnsafeEdit = dberr.ErrUnsafeEdit

	// ErrTooSlow means that a query has exceeded Round.StatementLimit.
	ErrTooSlow = dberr.ErrTooSlow
)

// These are the kinds of sources besides the databases, which package drivers lists.
const (
	kindCommand  = "command"
	kindRemote   = "postraft"
	kindFallback = "fallback"
)

// A Source says where to read a table: mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE, or command:PROGRAM ARGUMENT...
// The prefix fallback: before one of the first three asks for a fallback copy; see fallback.go.
type Source struct {
	kind string // the part before the colon
	what string // the part after the colon

	// Text is used instead of the content of FILE. Duplicate.Source sets it for a file that does not exist yet.
	Text string

	// Store supplies the settings of a source that has a Duplicate. With nil, they are read from that file.
	Store Store

	// HasSecretValues makes a fallback copy store only which keys have a value, even if FILE lacks the setting secret_values.
	HasSecretValues bool

	// FoldsUTF8 says that every Postfix which uses the table is known to have smtputf8_enable = yes. Such a Postfix looks up
	// groß@example.com as gross@example.com. A source that a migration has written then omits the first spelling, unless the server
	// treats the two alike.
	FoldsUTF8 bool

	// Memory limits what Read may take. Nil means no limit.
	Memory *budget.Reservation

	// Pool keeps the connection to a server between calls of Read. With nil, each call logs in.
	Pool *Pool

	// Driver replaces the driver for the source's kind of database. It is nil except in tests; see package sourcetest.
	Driver conn.Driver
}

// A Reading is the content of a source, with the server that has answered and what the operator should know about it.
type Reading = reader.Reading

// A Finder returns those of the keys that a Postfix table has. Its error names no key.
type Finder = tablecf.Finder

// Parse checks only the syntax of a source; see Check for the rest.
func Parse(text string) (Source, error) {
	kind, what, _ := strings.Cut(text, ":")
	source := Source{kind: kind, what: what}
	if source.IsFallback() {
		if server, err := Parse(what); err != nil || !server.IsServer() {
			return Source{}, fmt.Errorf("want fallback: before one of %s, with an absolute path", drivers.Forms())
		}
		return source, nil
	}
	isKnown := source.IsServer() || source.IsRemote() || kind == kindCommand
	if !isKnown || !filepath.IsAbs(what) {
		return Source{}, fmt.Errorf("want %s, postraft:FILE or command:PROGRAM, with an absolute path", drivers.Forms())
	}
	return source, nil
}

// IsServerType reports whether postraft can read the SQL or LDAP tables of one of Postfix's types, such as "mysql".
func IsServerType(tableType string) bool {
	_, hasDriver := drivers.For(tableType)
	return hasDriver
}

// IsServer reports whether the source is an SQL or LDAP server.
func (s Source) IsServer() bool {
	return IsServerType(s.kind)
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
	var err error
	switch s.kind {
	case kindRemote:
		_, err = s.Remote()
		return err
	case kindCommand:
		_, err = exec.LookPath(s.program())
	case kindFallback:
		_, _, err = s.openFallback()
	default:
		_, _, err = s.openSource()
	}
	if err != nil {
		return configError(err)
	}
	return nil
}

func configError(err error) error {
	return fmt.Errorf("%w: %w", ErrConfig, err)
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

	table, err := RoundTable{Source: s, Type: typ, Rows: rows}.open()
	if err != nil {
		return nil, err
	}
	var once reader.Reader
	result := once.Read(ctx, reader.Request{Tables: []reader.Table{table}, Pool: s.hosts(), Find: find})
	return result.Outcomes[0].Reading, result.Outcomes[0].Err
}
