package load

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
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
//	any           cannot be listed                see rescueText

// Fixed loads a table with fixed keys. smtputf8 is the value of Postfix's parameter smtputf8_enable.
func Fixed(ctx context.Context, postfix postcmd.Postfix, name dict.Name, smtputf8 bool) (*Source, error) {
	opts := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: !smtputf8, Notes: true}
	hasDatabase := dict.DatabaseSuffix(name.Type) != ""
	if !hasDatabase {
		return readText(name.Map, opts)
	}

	// postmap(1) would report a missing database too, but it sleeps for a second after each fatal error.
	if dbfile.FindFile(name.String()) == "" {
		missing := fmt.Errorf("open database %s: %w", dbfile.FileOf(name.String()), syscall.ENOENT)
		return rescueText(ctx, postfix, name, opts, missing)
	}

	opts.Aliases = dbfile.IsAliases(ctx, postfix, name)
	fromText, textErr := readText(name.Map, opts)
	fromDatabase, err := listDatabase(ctx, postfix, name, opts)
	if err != nil {
		return rescueText(ctx, postfix, name, opts, err)
	}
	if textErr != nil {
		return fromDatabase, nil
	}
	return preferText(fromText, fromDatabase)
}

// preferText returns the content of the text if the database agrees with it. Otherwise it returns that of the database, with the
// comments and the test keys of the text.
func preferText(fromText, fromDatabase *Source) (*Source, error) {
	if packed.DigestOf(fromDatabase.All) == packed.DigestOf(fromText.All) {
		return fromText, nil
	}
	mismatch, err := findMismatch(fromText, fromDatabase)
	if err != nil {
		return nil, err
	}
	fromDatabase.TextMismatch = mismatch
	fromDatabase.ExtraKeys = fromText.ExtraKeys
	fromDatabase.Comments = fromText.Comments
	return fromDatabase, nil
}

// findMismatch returns the changes from the database to the text.
func findMismatch(fromText, fromDatabase *Source) (*adoptedfile.Changes, error) {
	inText, err := packed.Build(fromText.All)
	if err != nil {
		return nil, err
	}
	inDatabase, err := packed.Build(fromDatabase.All)
	if err != nil {
		return nil, err
	}
	mismatch := adoptedfile.Compare(dict.TypeHash, inDatabase, inText)
	return &mismatch, nil
}

// parseFixed returns the content of a source text. kind and file say where the text came from.
func parseFixed(kind, file string, text []byte, opts dict.SourceOptions) (*Source, error) {
	entries, warnings, err := dict.LoadSource(bytes.NewReader(text), opts)
	if err != nil {
		return nil, err
	}
	return &Source{
		Kind:     kind,
		File:     file,
		Type:     dict.TypeHash,
		Entries:  entries.Len(),
		Bytes:    entries.Bytes(),
		Warnings: warnings,
		Aliases:  opts.Aliases,
		NoUTF8:   opts.NoUTF8,
		All:      entries.All(),
		Comments: entries.Annotations(),
	}, nil
}

// readText reads source text. Like postmap(1), it skips bad lines with a warning.
func readText(path string, opts dict.SourceOptions) (*Source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s, err := parseFixed(SourceText, path, text, opts)
	if err != nil {
		return nil, err
	}
	ends := dict.Blanks
	if opts.Aliases {
		ends += ":"
	}
	for line := range strings.Lines(string(text)) {
		if key, _ := dbfile.CutKey(line, ends); key != "" && key[0] != '#' {
			s.ExtraKeys = append(s.ExtraKeys, key)
		}
	}
	return s, nil
}

// listDatabase returns all entries of a database, byte for byte, or an error. It leaves out only those that postalias(1) adds.
func listDatabase(ctx context.Context, postfix postcmd.Postfix, name dict.Name, opts dict.SourceOptions) (*Source, error) {
	text, err := dbfile.Text(ctx, postfix, name, opts)
	if err != nil {
		return nil, err
	}
	typ, err := postfix.DatabaseType(ctx, name)
	if err != nil {
		return nil, err
	}

	// The entries pass through the parser for source text, so that they meet the same limits as those of a file. None may be skipped.
	opts.Lenient = false
	s, err := parseFixed(SourceDatabase, name.Map+dict.DatabaseSuffix(typ), text, opts)
	if err != nil {
		return nil, fmt.Errorf("a raft table cannot hold all entries of %s: %w", name, err)
	}
	return s, nil
}

// IsStoredAs reports whether postalias(1) turns a value into the stored one. It normalizes blanks and quotes, so that "a,b" is
// stored as "a, b".
func IsStoredAs(value, stored string) bool {
	entries, _, err := dict.LoadSource(strings.NewReader("name: "+value), dict.SourceOptions{Aliases: true, NoUTF8: true})
	if err == nil && entries.Len() == 1 {
		for _, v := range entries.All() {
			return string(v) == stored
		}
	}
	return false
}
