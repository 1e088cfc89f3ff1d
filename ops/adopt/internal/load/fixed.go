package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/proxy"
)

// A table with fixed keys has a text file, from which postmap(1) or postalias(1) builds a database. Postfix reads only the database,
// which may be older than the text, or have other entries. So the database decides, and the text is used only if it agrees. The text
// is preferred then, because it has the comments.

// Fixed reads a table with fixed keys. It uses the text file if the database has the same entries, otherwise the
// database.
func Fixed(ctx context.Context, postfix proxy.Postfix, name dict.Name, utf8 bool) (*Source, error) {
	opts := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: !utf8, Notes: true}
	if dict.DatabaseSuffix(name.Type) == "" { // Postfix reads the text itself
		return readText(name.Map, opts)
	}
	// postalias(1) ends each database with this entry. If postmap fails here, it fails for the listing too.
	marker, _, _ := postfix.Lookup(ctx, name.String(), "@")
	opts.Aliases = marker == "@"
	text, textErr := readText(name.Map, opts)
	listed, err := listDatabase(ctx, postfix, name, opts)
	switch {
	case errors.Is(err, errNoListing) && textErr == nil:
		text.Note = "databases of this type cannot be listed: entries that are only in the database would be missed"
		return text, nil
	case err != nil:
		return rescueText(ctx, postfix, name, opts, err)
	case textErr != nil:
		return listed, nil
	case packed.DigestOf(listed.All) == packed.DigestOf(text.All):
		return text, nil
	}
	listed.Note = fmt.Sprintf("%s does not match its database; the raft table gets the entries of the database, which Postfix uses; "+
		"to import the text instead, first run: %s %s", name.Map, text.Builder(), name)
	listed.ExtraKeys = text.ExtraKeys
	listed.Comments = text.Comments
	return listed, nil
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
		if key, _ := CutKey(line, ends); key != "" && key[0] != '#' {
			s.ExtraKeys = append(s.ExtraKeys, key)
		}
	}
	return s, nil
}

// CutKey cuts a line at the first of the characters in ends that is outside of quotes. An open quote counts for nothing.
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

// errNoListing means that Postfix cannot list databases of this type.
var errNoListing = errors.New("databases of this type cannot be listed")

// listDatabase returns all entries of a database, byte for byte, or an error. It leaves out only those that postalias(1) adds.
func listDatabase(ctx context.Context, postfix proxy.Postfix, name dict.Name, opts dict.SourceOptions) (*Source, error) {
	out, stderr, err := postfix(ctx, "postmap", nil, "-s", name.String())
	if err != nil {
		if strings.Contains(stderr, "sequence operation is not supported") { // dict_alloc.c
			return nil, errNoListing
		}
		return nil, proxy.CommandError("postmap", stderr, err)
	}
	typ, err := postfix.DatabaseType(ctx, name)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	w := dict.NewSourceWriter(&text) // the listing itself is no source text: a key can begin with #, for example
	opts.Lenient = false
	w.Options = opts
	for line := range strings.Lines(string(out)) {
		key, value := CutKey(strings.TrimSuffix(line, "\n"), "\t")
		if !opts.Aliases || !dict.IsAliasMarker([]byte(key)) {
			w.Entry([]byte(key), []byte(value)) // a bytes.Buffer does not fail
		}
	}
	s, err := parseFixed(SourceDatabase, name.Map+dict.DatabaseSuffix(typ), text.Bytes(), opts)
	if err != nil {
		return nil, fmt.Errorf("a raft table cannot hold all entries that postmap -s %s lists: %w", name, err)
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
