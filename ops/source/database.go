package source

// This file turns a source on an SQL or LDAP server into its settings and its driver.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/base/private"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/drivers"
	"postraft/ops/source/internal/duplicate"
	"postraft/ops/source/internal/reader"
	"postraft/ops/source/internal/tablecf"
)

// postfixName returns the type and the path of the file that a source or a fallback copy names.
func (s Source) postfixName() dict.Name {
	if s.IsFallback() {
		return s.FallbackFor()
	}
	return dict.Name{Type: s.kind, Map: s.what}
}

// parseTable parses the settings of a source or a fallback copy. For a copy, an error names Postfix's file, which the operator would correct.
func (s Source) parseTable(text []byte) (conn.Table, error) {
	name := s.postfixName()
	driver, err := drivers.Require(name.Type)
	if err != nil {
		return conn.Table{}, err
	}
	if s.Driver != nil {
		driver = s.Driver
	}
	file, err := tablecf.Parse(name.Map, text)
	if err != nil {
		return conn.Table{}, err
	}
	return conn.Table{Driver: driver, File: file}, nil
}

// openTable returns the settings in effect for a source or a fallback copy.
func (s Source) openTable() (conn.Table, error) {
	text, err := s.settingsText()
	if err != nil {
		return conn.Table{}, err
	}
	return s.parseTable(text)
}

// settingsText returns the text of the settings in effect for a source or a fallback copy.
func (s Source) settingsText() ([]byte, error) {
	d, hasDuplicate := s.Duplicate()
	switch {
	case s.Text != "":
		return []byte(s.Text), nil
	case !hasDuplicate:
		text, _, err := private.ReadFile(s.what)
		return text, err
	case s.Store != nil:
		return s.Store.SettingsOf(d)
	}
	stored, err := d.Read()
	if errors.Is(err, fs.ErrNotExist) && s.IsFallback() {
		stored, err = ReadVersion(d.Original.Map) // A copy that was defined by hand needs no duplicate.
	}
	return stored.Text, err
}

// openSource returns the settings of a source, and checks that they say how to read all entries.
func (s Source) openSource() (conn.Table, conn.Dump, error) {
	table, err := s.openTable()
	if err != nil {
		return conn.Table{}, conn.Dump{}, err
	}
	if err := table.Format().Check(); err != nil {
		return conn.Table{}, conn.Dump{}, err
	}
	dump, err := table.Driver.Dump(table.File)
	if err != nil {
		return conn.Table{}, conn.Dump{}, fmt.Errorf("%s %w", s.what, err)
	}
	return table, dump, nil
}

// isFromMigration reports whether a source reads the duplicate of one of Postfix's files, so that it replaces Postfix's own lookups.
func (s Source) isFromMigration() bool {
	return strings.HasSuffix(s.what, CopySuffix)
}

// access returns what the query of a source may do. Only one that the operator has written for postraft may change the database.
func (s Source) access(table conn.Table, dump conn.Dump) conn.Access {
	if dump.IsRepeatable || s.isFromMigration() && duplicate.HasDerivedDump(table) {
		return conn.ReadOnly
	}
	return conn.Unrestricted
}

// serverTable returns the settings of a source or a fallback copy. ok is false for other sources, and if the settings cannot be used.
func (s Source) serverTable() (table conn.Table, ok bool) {
	var err error
	switch {
	case s.IsFallback():
		table, err = s.openTable()
	case s.IsServer():
		table, _, err = s.openSource()
	default:
		return conn.Table{}, false
	}
	return table, err == nil
}

// Database describes the server of an SQL or LDAP source or of a fallback copy, without passwords. It returns "" for other sources, and
// if the file cannot be read.
func (s Source) Database() string {
	table, ok := s.serverTable()
	if !ok {
		return ""
	}
	return table.Describe()
}

// Login returns a text that is equal for the sources and copies of one database: those with the same hosts, account and password. It must
// not leave the process. It is empty for other sources, and if the settings cannot be read.
func (s Source) Login() string {
	table, ok := s.serverTable()
	if !ok {
		return ""
	}
	return table.Login()
}

// Passwords returns the passwords in Login. There can be several if the hosts are URIs.
func (s Source) Passwords() []string {
	table, ok := s.serverTable()
	if !ok {
		return nil
	}
	return table.Passwords()
}

// AsksForAll reports whether the source's file has dump_query or dump_filter.
func (s Source) AsksForAll() bool {
	text, err := os.ReadFile(s.what)
	if err != nil {
		return false
	}
	table, err := s.parseTable(text)
	return err == nil && table.File.Get(table.Driver.Traits().Dump[0]) != ""
}

// Test runs the query of a source or a fallback copy once, to find out whether its settings work. It logs in, unless s.Pool has a
// connection.
func (s Source) Test(ctx context.Context) error {
	if !s.IsFallback() {
		noTables := func(context.Context, string, []string) ([]string, error) { return nil, nil }
		_, err := s.Read(ctx, dict.TypeHash, new(atomic.Int64), noTables)
		return err
	}
	table, err := RoundTable{Source: s}.open()
	if err != nil {
		return err
	}
	return reader.TryLookup(ctx, s.hosts(), table)
}

// A KeySample has keys that the entries of a source may lack, for a comparison with Postfix.
type KeySample = reader.KeySample

// SampleKeys looks for keys that the entries of an SQL or LDAP source may lack. The source must name the file that Postfix uses.
func (s Source) SampleKeys(ctx context.Context, entries dict.Content) (KeySample, error) {
	text := []byte(s.Text)
	if s.Text == "" {
		var err error
		text, err = os.ReadFile(s.what)
		if err != nil {
			return KeySample{}, err
		}
	}
	table, err := s.parseTable(text)
	if err != nil {
		return KeySample{}, err
	}
	return reader.SampleKeys(ctx, table, entries)
}
