package load

import (
	"context"
	"fmt"
	"slices"
	"syscall"

	"postraft/dict"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// This file loads a table with fixed keys, as opposed to patterns. A table such as hash:/etc/postfix/virtual has a text file, from which
// postmap(1) or postalias(1) builds the database virtual.db. Postfix reads only the database, which may be older than the text. So the
// database decides, and the text is used only if it agrees, for the sake of its comments:
//
//	text          database                        result
//	readable      has the same entries            the text
//	readable      has other entries               the database, with the keys that differ
//	unreadable    can be listed                   the database
//	any           cannot be listed                the text, but only if Postfix lacks the type (missingtype.go)
//
// A table can have millions of entries, and each step needs a copy of them. The steps therefore follow one another, and each keeps only
// a packed.Table, which is about as large as the file.

// Fixed loads a table with fixed keys. smtputf8 is the value of Postfix's parameter smtputf8_enable.
func Fixed(ctx context.Context, postfix postcmd.Postfix, name dict.Name, smtputf8 bool) (*Source, error) {
	if isLargeFile(name.Map) || isLargeFile(dbfile.FindFile(name.String())) {
		restore := collectGarbageEarly()
		defer restore()
	}

	opts := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: !smtputf8, Notes: true}
	hasDatabase := dict.DatabaseSuffix(name.Type) != ""
	if !hasDatabase {
		return readText(name.Map, opts, nil)
	}

	// postmap(1) would report a missing database too, but it sleeps for a second after each fatal error.
	if dbfile.FindFile(name.String()) == "" {
		missing := fmt.Errorf("open database %s: %w", dbfile.FileOf(name.String()), syscall.ENOENT)
		return rescueText(ctx, postfix, name, opts, missing)
	}

	listing, err := dbfile.List(ctx, postfix, name, opts)
	if err != nil {
		return rescueText(ctx, postfix, name, opts, err)
	}
	opts = listing.Format
	fromDatabase, err := parseListing(ctx, postfix, name, listing)
	if err != nil {
		return rescueText(ctx, postfix, name, opts, err)
	}
	fromText, err := readText(name.Map, opts, fromDatabase.table)
	if err != nil {
		return fromDatabase, nil // Postfix does not need the text either.
	}
	return preferText(fromText, fromDatabase), nil
}

// preferText returns the content of the text if the database agrees with it. Otherwise it returns that of the database, with the
// comments and the test keys of the text.
func preferText(fromText, fromDatabase *Source) *Source {
	if fromDatabase.table.Digest() == fromText.table.Digest() {
		return fromText
	}
	mismatch := filemerge.Compare(dict.TypeHash, fromDatabase.table, fromText.table)
	fromDatabase.TextMismatch = &mismatch
	fromDatabase.ExtraKeys = slices.Concat(fromText.ExtraKeys, mismatch.Added)
	fromDatabase.Comments = fromText.Comments
	return fromDatabase
}
