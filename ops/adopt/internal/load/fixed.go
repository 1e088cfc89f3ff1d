package load

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/observe"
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

	opts.Aliases = dbfile.IsAliases(ctx, postfix, name)
	fromDatabase, err := listDatabase(ctx, postfix, name, opts)
	if err != nil {
		return rescueText(ctx, postfix, name, opts, err)
	}
	fromText, err := readText(name.Map, opts, fromDatabase.table)
	if err != nil {
		return fromDatabase, nil
	}
	return preferText(fromText, fromDatabase), nil
}

// By default, Go lets the heap grow to twice the size of what is in use before it collects garbage. Loading a file of 50 MB uses 150 MB
// for a moment, and would so take 300 MB from a relay that is handling mail. The entries have no pointers, which makes a collection
// cheap enough to run much more often.
const (
	// largeFileBytes is the size from which a file is worth the additional collections.
	largeFileBytes = 8 << 20

	// earlyGCPercent is how far the heap may grow between two collections; see debug.SetGCPercent.
	earlyGCPercent = 10
)

func isLargeFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() >= largeFileBytes
}

// collectGarbageEarly keeps the heap small until restore is called. It affects the whole process, so calls must not overlap.
func collectGarbageEarly() (restore func()) {
	previous := debug.SetGCPercent(earlyGCPercent)
	return func() {
		// The next collection is scheduled by what the last one found in use, and that still includes the temporary copies.
		runtime.GC()
		debug.SetGCPercent(previous)
	}
}

// rescueText reads the source text of a database that Postfix cannot open. It returns cause unless that is for lack of its type.
// An upgrade of Postfix can remove a type, as RHEL 10 did with hash. The text is then all that is left of a table.
func rescueText(ctx context.Context, postfix postcmd.Postfix, name dict.Name, opts dict.SourceOptions, cause error) (*Source, error) {
	settings, err := observe.Read(ctx, postfix)
	if err != nil || !settings.LacksType(name.Type) {
		return nil, cause
	}
	file, err := os.Open(name.Map)
	if err != nil {
		return nil, fmt.Errorf("this Postfix has no type %s, and the source text is needed instead: %w", name.Type, err)
	}
	defer file.Close()

	opts.Aliases = dict.IsAliasText(file)
	source, err := readText(name.Map, opts, nil)
	if err != nil {
		return nil, err
	}
	source.RebuildAs = settings.DatabaseType()
	source.Note = fmt.Sprintf("this Postfix has no type %s, so the raft table gets the entries of the source text; "+
		"entries that were only in the database are lost", name.Type)
	return source, nil
}

// preferText returns the content of the text if the database agrees with it. Otherwise it returns that of the database, with the
// comments and the test keys of the text.
func preferText(fromText, fromDatabase *Source) *Source {
	if fromDatabase.table.Digest() == fromText.table.Digest() {
		return fromText
	}
	mismatch := adoptedfile.Compare(dict.TypeHash, fromDatabase.table, fromText.table)
	fromDatabase.TextMismatch = &mismatch
	fromDatabase.ExtraKeys = slices.Concat(fromText.ExtraKeys, mismatch.Added)
	fromDatabase.Comments = fromText.Comments
	return fromDatabase
}

// parseFixed returns the content of a source text. kind and file say where the text came from.
func parseFixed(kind, file string, text io.Reader, opts dict.SourceOptions) (*Source, error) {
	entries, warnings, err := dict.LoadSource(text, opts)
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

// pack moves the entries of a parsed text into a packed.Table. If existing has the same entries, it is used instead of another copy. It
// may be nil.
func (s *Source) pack(existing *packed.Table) error {
	table := existing
	if existing == nil || existing.Digest() != packed.DigestOf(s.All) {
		built, err := packed.Build(s.All)
		if err != nil {
			return err
		}
		table = built
	}
	s.table = table
	s.All = table.All()
	return nil
}

// readText reads source text. Like postmap(1), it skips bad lines with a warning. inDatabase has the entries of the text's database, or is
// nil.
func readText(path string, opts dict.SourceOptions, inDatabase *packed.Table) (*Source, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	s, err := parseFixed(SourceText, path, file, opts)
	if err != nil {
		return nil, err
	}
	if err := s.pack(inDatabase); err != nil {
		return nil, err
	}

	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	s.ExtraKeys, err = findExtraKeys(file, s)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// findExtraKeys returns the first word of each line of a text, unless it is exactly a key of the content. It does not use the parser, so
// that a line which the parser has misread is tested too.
func findExtraKeys(text io.Reader, content *Source) ([]string, error) {
	ends := dict.Blanks
	if content.Aliases {
		ends += ":"
	}
	var keys []string
	lines := bufio.NewReader(text)
	for {
		line, err := lines.ReadString('\n')
		key, _ := dbfile.CutKey(line, ends)
		_, isStored := content.table.Get([]byte(key))
		if key != "" && key[0] != '#' && !isStored {
			keys = append(keys, strings.Clone(key)) // Without the copy, the key would keep its whole line in memory.
		}
		if errors.Is(err, io.EOF) {
			return keys, nil
		}
		if err != nil {
			return nil, err
		}
	}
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
	s, err := parseFixed(SourceDatabase, name.Map+dict.DatabaseSuffix(typ), bytes.NewReader(text), opts)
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
	entries, _, err := dict.LoadSource(strings.NewReader("name: "+value), dict.SourceOptions{Aliases: true, NoUTF8: true})
	if err == nil && entries.Len() == 1 {
		for _, v := range entries.All() {
			return string(v) == stored
		}
	}
	return false
}
