package duplicate

// A source needs a dump, which is a query for all entries. Postfix's file has only a query for one key. So the agent's duplicate of that file
// adds a dump, which either the driver has derived from that query, or the operator has written:
//
//	query = SELECT goto FROM alias WHERE address = '%s'
//	dump_query = SELECT address, goto FROM alias

import (
	"errors"
	"fmt"
	"slices"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/tablecf"
)

// withDump appends a derived dump to the text of the original.
func (p Pair) withDump(driver conn.Driver, original []byte) ([]byte, error) {
	file, err := tablecf.Parse(p.Original.Map, original)
	if err != nil {
		return nil, err
	}
	table := conn.Table{Driver: driver, File: file}
	if err := table.Format().Check(); err != nil {
		return nil, err
	}
	lines, err := driver.DeriveDump(file)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be turned into a query for all entries: %w; write a copy with %s to %s: "+
			"see ADD A SOURCE in postraft-databases(7)", p.Original.Map, err, driver.Traits().Dump[0], p.Path)
	}
	return withLines(original, lines), nil
}

// HasDerivedDump reports whether the dump in a duplicate is the one that the driver derives from Postfix's query. Nobody has then written it
// for postraft, and so nobody has agreed that it may change the database.
func HasDerivedDump(table conn.Table) bool {
	// No dump is derived for a file with "domain", but that setting may have been added later.
	derived, err := withDerivedDump(table.Driver, table.File.With("domain", ""))
	if err != nil {
		return false
	}
	return !slices.ContainsFunc(table.Driver.Traits().Dump, func(name string) bool {
		return derived.Get(name) != table.File.Get(name)
	})
}

// renewDump returns the settings of edited, with a dump that is derived from their new query. previous has the settings before the edit.
func renewDump(driver conn.Driver, previous, edited *tablecf.File) (*tablecf.File, error) {
	if !HasDerivedDump(conn.Table{Driver: driver, File: previous}) {
		return nil, errors.New("the query for all entries was written by hand")
	}
	renewed, err := withDerivedDump(driver, edited)
	if err != nil {
		return nil, fmt.Errorf("it cannot be turned into a query for all entries: %w", err)
	}
	return renewed, nil
}

// withDerivedDump returns a file in which the settings of the dump are derived from its query.
func withDerivedDump(driver conn.Driver, file *tablecf.File) (*tablecf.File, error) {
	lines, err := driver.DeriveDump(file)
	if err != nil {
		return nil, err
	}
	derived, err := tablecf.Parse("the derived query", []byte(lines))
	if err != nil {
		return nil, err
	}
	for _, name := range driver.Traits().Dump {
		file = file.With(name, derived.Get(name))
	}
	return file, nil
}
