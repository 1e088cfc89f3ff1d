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
	marker, _, _ := postfix.Lookup(ctx, name.String(), "@") // If postmap fails here, Text reports the same failure.
	return marker == "@"
}

// Text returns all entries of a database as source text in the given format. It leaves out only those that postalias(1) adds.
func Text(ctx context.Context, postfix postcmd.Postfix, name dict.Name, format dict.SourceOptions) ([]byte, error) {
	// A listing looks like source text, but a listed key can begin with #, for example.
	var text bytes.Buffer
	w := dict.NewSourceWriter(&text)
	w.Options = format
	err := list(ctx, postfix, name, func(key, value []byte) {
		isMarker := format.Aliases && dict.IsAliasMarker(key)
		if !isMarker {
			w.Entry(key, value) // A bytes.Buffer does not fail.
		}
	})
	if err != nil {
		return nil, err
	}
	return text.Bytes(), nil
}

func list(ctx context.Context, postfix postcmd.Postfix, name dict.Name, visit func(key, value []byte)) error {
	if name.Type == "cdb" {
		database, err := os.ReadFile(name.Map + dict.DatabaseSuffix(name.Type))
		if err != nil {
			return err
		}
		return listCDB(database, visit)
	}

	out, stderr, err := postfix(ctx, "postmap", nil, "-s", name.String())
	if err != nil {
		return postcmd.CommandError("postmap", stderr, err)
	}
	for line := range strings.Lines(string(out)) {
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
