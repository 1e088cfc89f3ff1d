package load

// This file reads the database that postmap(1) or postalias(1) has built, such as /etc/postfix/virtual.db. Postfix looks up keys only there,
// so the database has the entries that a migration must preserve.
//
// Invariant: a listing is complete, or it fails. An entry that was skipped would be missing from the raft table, and its mail would bounce.

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// parseListing returns all entries of a database, byte for byte, or an error. It leaves out only those that postalias(1) adds for
// its own use, such as "@".
func parseListing(ctx context.Context, postfix postcmd.Postfix, name dict.Name, listing dbfile.Listing) (*Source, error) {
	typ, err := postfix.DatabaseType(ctx, name)
	if err != nil {
		return nil, err
	}

	// The entries pass through the parser for source text, so that they meet the same limits as those of a file. None may be skipped.
	opts := listing.Format
	opts.Lenient = false
	s, err := parseFixed(SourceDatabase, name.Map+dict.DatabaseSuffix(typ), bytes.NewReader(listing.Text), opts)
	if err != nil {
		return nil, fmt.Errorf("a raft table cannot hold all entries of %s: %w", name, err)
	}
	if err := s.pack(nil); err != nil {
		return nil, err
	}
	return s, nil
}

// IsStoredAs reports whether postalias(1) turns a value into the stored one. It normalizes blanks and quotes, so that "a,b" is
// stored as "a, b".
func IsStoredAs(value, stored string) bool {
	line := strings.NewReader("name: " + value)
	entries, _, err := dict.LoadSource(line, dict.SourceOptions{Aliases: true, NoUTF8: true})
	if err != nil || entries.Len() != 1 {
		return false
	}
	for _, normalized := range entries.All() {
		if string(normalized) == stored {
			return true
		}
	}
	return false
}
