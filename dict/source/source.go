// Package source reads all entries of a table from where a site keeps them: an SQL or LDAP server, for which it has the file
// of mysql_table(5), pgsql_table(5) or ldap_table(5), or a command. For a table of another cluster it only reads the settings.
//
// The files are read again each time, so that a new password needs no restart. No error and no name holds a password.
package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
)

// ErrConfig says that the configuration of a source is wrong. ErrData says that its entries cannot be in a table.
var (
	ErrConfig = errors.New("bad configuration of a source")
	ErrData   = errors.New("bad entries")
)

// A Source says where to read a table: mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE, or command:PROGRAM ARGUMENT...
type Source struct {
	kind, what string // the parts before and after the colon
	Text       string // text for the file, if FromQuery has made it and the file does not exist yet
}

// A reader reads the rows that a file describes and passes them to add.
type reader func(ctx context.Context, f *file, add func(key, value []byte) error) error

// servers has the kinds with a file. query is the setting in the file that asks for all rows.
var servers = map[string]struct {
	read  reader
	query string
}{
	"mysql": {readMySQL, "dump_query"},
	"pgsql": {readPgSQL, "dump_query"},
	"ldap":  {readLDAP, "dump_filter"},
}

const command = "command"

// Parse checks only the form of a source. Check does the rest.
func Parse(text string) (Source, error) {
	kind, what, _ := strings.Cut(text, ":")
	if servers[kind].read == nil && kind != command && kind != postraft || !filepath.IsAbs(what) {
		return Source{}, errors.New("want mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE or command:PROGRAM, with an absolute path")
	}
	return Source{kind: kind, what: what}, nil
}

// String returns the source without the arguments of a command, which may be secret.
func (s Source) String() string {
	if s.kind == command {
		return command + ":" + strings.Fields(s.what)[0]
	}
	return s.kind + ":" + s.what
}

// Check returns an ErrConfig if the source cannot be read as it is configured. It asks no server.
func (s Source) Check() (err error) {
	if s.IsRemote() {
		_, err = s.Remote()
		return err
	}
	if s.kind == command {
		_, err = exec.LookPath(strings.Fields(s.what)[0])
	} else {
		_, err = s.open()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return nil
}

// AsksForAll reports whether the source has a file with a query for all entries.
func (s Source) AsksForAll() bool {
	text, err := os.ReadFile(s.what)
	if err != nil {
		return false
	}
	f, _ := parseFile(s.what, text) // Read reports what is wrong with the file
	return f != nil && f.settings[servers[s.kind].query] != ""
}

// A Reading is the content of a source.
type Reading struct {
	dict.Content
	Notices []string // each names a setting of the file that lacks the effect which it has in Postfix; they hold no keys
}

// Read returns the content for a table of this type. It adds to rows while it reads. If anything is missing, it returns an error.
// find asks the tables in the setting domain.
func (s Source) Read(ctx context.Context, typ string, rows *atomic.Int64, find Finder) (*Reading, error) {
	if s.IsRemote() {
		return nil, fmt.Errorf("%w: %s is no table of Postfix", ErrConfig, s)
	}
	if err := s.Check(); err != nil {
		return nil, err
	}
	if s.kind == command {
		return s.run(ctx, typ, rows)
	}
	if dict.IsPattern(typ) {
		return nil, fmt.Errorf("%w: a table of type %s can only follow a command", ErrConfig, typ)
	}
	f, err := s.open()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	f.domains = f.newDomainList()
	entries, err := f.load(ctx, servers[s.kind].read, rows)
	if isUnconvertible(err) && f.settings["encoding"] != "" { // Postfix fails only for the key of that row
		f.noticeIgnored("it lacks a character of a row, so all rows are read as UTF8", "encoding")
		delete(f.settings, "encoding")
		entries, err = f.load(ctx, servers[s.kind].read, rows)
	}
	if err == nil {
		entries, err = f.applyDomainTables(ctx, find, entries)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, f.hideSecrets(err)
	}
	slices.Sort(f.notices)
	return &Reading{entries, f.notices}, nil
}

// load returns the entries of the rows that read finds.
func (f *file) load(ctx context.Context, read reader, rows *atomic.Int64) (*dict.Source, error) {
	f.expansion = f.newLimit("expansion_limit")
	return dict.LoadRows(func(add addFunc) error {
		return read(ctx, f, func(key, value []byte) error {
			rows.Add(1)
			value, err := f.format(key, value)
			if err == nil {
				err = add(key, value)
			}
			return err
		})
	})
}

// run returns the content in the output of a command.
func (s Source) run(ctx context.Context, typ string, rows *atomic.Int64) (*Reading, error) {
	args := strings.Fields(s.what)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second // then a process that it has left behind and that keeps its output open is an error
	out, in := io.Pipe()
	var stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = in, &stderr
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Wait()
		in.Close()
	}()
	content, _, bad := pattern.Load(io.TeeReader(out, (*lineCounter)(rows)), typ, dict.SourceOptions{})
	io.Copy(io.Discard, out) // after an error, let the command write the rest, so that it ends
	err := <-ended
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		said := strings.TrimSpace(stderr.String())
		return nil, fmt.Errorf("%s: %w: %s", args[0], err, said[strings.LastIndexByte(said, '\n')+1:])
	case bad != nil:
		return nil, fmt.Errorf("%w: output of %s: %w", ErrData, args[0], bad)
	}
	return &Reading{Content: content}, nil
}

// A lineCounter is an io.Writer that counts lines.
type lineCounter atomic.Int64

func (n *lineCounter) Write(b []byte) (int, error) {
	(*atomic.Int64)(n).Add(int64(bytes.Count(b, []byte("\n"))))
	return len(b), nil
}
