// Package dbfile reads the entries of a Postfix database, such as virtual.db for the table hash:/etc/postfix/virtual.
//
// Postfix reads only that file. It may be older than its source text, and a panel such as Plesk writes it without any text. This package
// lists it, and turns the listing into source text, so that its entries meet the same parser and limits as all others.
package dbfile

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/proxy/postcmd"
)

// ParseName returns the table that a text of the form type:/path names. isDatabase is false for any other text, such as a plain path.
func ParseName(text string) (name dict.Name, isDatabase bool) {
	name, err := dict.ParseName(text)
	return name, err == nil && dict.DatabaseSuffix(name.Type) != "" && filepath.IsAbs(name.Map)
}

// FileOf returns the file of the database that a text names. It returns any other text unchanged.
func FileOf(text string) string {
	if name, isDatabase := ParseName(text); isDatabase {
		return name.Map + dict.DatabaseSuffix(name.Type)
	}
	return text
}

// IsAliases reports whether postalias(1) has built a database, which it marks with the entry "@".
func IsAliases(ctx context.Context, postfix postcmd.Postfix, name dict.Name) bool {
	marker, _, _ := postfix.Lookup(ctx, name.String(), "@") // If postmap fails here, it also fails to list the database.
	return marker == "@"
}

// A Listing has all entries of a database as source text, except those that postalias(1) adds for its own use.
type Listing struct {
	Text   []byte
	Format dict.SourceOptions // the options with which to parse Text
}

// List reads a database. It sets the option Aliases of format according to the program that has built the database.
func List(ctx context.Context, postfix postcmd.Postfix, name dict.Name, format dict.SourceOptions) (Listing, error) {
	if name.Type == "cdb" {
		database, err := os.ReadFile(name.Map + dict.DatabaseSuffix(name.Type))
		if err != nil {
			return Listing{}, err
		}
		format.Aliases = IsAliases(ctx, postfix, name)
		return newListing(database, listCDB, format)
	}

	out, stderr, err := postfix(ctx, "postmap", nil, "-s", name.String())
	if err != nil {
		return Listing{}, postcmd.CommandError("postmap", stderr, err)
	}
	format.Aliases = hasAliasMarker(out)
	return newListing(out, listLines, format)
}

// hasAliasMarker is like IsAliases for the output of "postmap -s", and saves another run of that program.
func hasAliasMarker(output []byte) bool {
	const markerLine = "@\t@\n"
	return bytes.HasPrefix(output, []byte(markerLine)) || bytes.Contains(output, []byte("\n"+markerLine))
}

// A listFunc calls visit for each entry in content.
type listFunc func(content []byte, visit func(key, value []byte)) error

func newListing(content []byte, list listFunc, format dict.SourceOptions) (Listing, error) {
	// The output of "postmap -s" looks like source text, but a listed key can begin with #, for example.
	var text bytes.Buffer
	w := dict.NewSourceWriter(&text)
	w.Options = format
	err := list(content, func(key, value []byte) {
		isMarker := format.Aliases && dict.IsAliasMarker(key)
		if !isMarker {
			w.Entry(key, value) // A bytes.Buffer does not fail.
		}
	})
	if err != nil {
		return Listing{}, err
	}
	return Listing{Text: text.Bytes(), Format: format}, nil
}

// listLines is the listFunc for the output of "postmap -s".
func listLines(output []byte, visit func(key, value []byte)) error {
	for line := range strings.Lines(string(output)) {
		key, value := CutKey(strings.TrimSuffix(line, "\n"), "\t")
		visit([]byte(key), []byte(value))
	}
	return nil
}

// CutKey cuts a line at the first of the characters in ends that is neither quoted nor escaped. If there is none, for example because a
// quote is never closed, it cuts at the first such character anywhere.
func CutKey(line, ends string) (key, rest string) {
	quoted := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && strings.IndexByte(ends, c) >= 0:
			return line[:i], line[i+1:]
		}
	}
	if i := strings.IndexAny(line, ends); i >= 0 {
		return line[:i], line[i+1:]
	}
	return line, ""
}
