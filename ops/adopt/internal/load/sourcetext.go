package load

// This file reads the source text of a table, such as /etc/postfix/virtual, as postmap(1) would.
//
// A migration later looks up the keys in both the old and the new table, and compares the answers. A key that our parser has misread
// would be missing from that test. So the text is read a second time, without the parser, and the first word of each line is tested too.

import (
	"bufio"
	"errors"
	"io"
	"os"
	"strings"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/postfix/dbfile"
)

// readText loads a source text. Like postmap(1), it skips bad lines with a warning. inDatabase has the entries of the text's database, or is
// nil. If the text has the same entries, the result shares their memory.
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

// findExtraKeys returns the first word of each line of a text, unless the parsed content has exactly that key.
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
