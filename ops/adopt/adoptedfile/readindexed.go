package adoptedfile

// An indexed file may have a million entries, of which an edit changes one. So this file does not build a table from all of them. It looks
// each up in the base while postmap(1) lists it, and keeps only those that differ. The version is the base with those changes.

import (
	"bytes"
	"context"
	"errors"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm/packed"
	"postraft/ops/postfix/dbfile"
)

var errNotAliases = errors.New("postmap has built its indexed file, and not postalias or newaliases")

// bytesPerListedKey estimates the memory that indexedScan.listed takes for one key.
const bytesPerListedKey = 40

// An indexedScan collects how an indexed file differs from the base.
type indexedScan struct {
	files     Files
	base      *packed.Table
	isAliases bool
	memory    *budget.Reservation

	listed         map[xxh3.Uint128]struct{} // the hashes of all keys so far
	listedInBase   int                       // how many of those keys the base has
	hasAliasMarker bool

	// changed gets the new and the changed entries as source text. They then meet the same parser and limits as at the migration.
	changed *dict.SourceWriter
}

func (r Reader) readIndexed(ctx context.Context, o Original, files Files, base *packed.Table) (*packed.Table, error) {
	scanMemory := r.Memory.Sibling()
	defer scanMemory.Release()
	if err := scanMemory.Check(int64(base.Len()) * bytesPerListedKey); err != nil {
		return nil, err
	}
	format := dict.SourceOptions{Verbatim: true, NoUTF8: o.NoUTF8, Aliases: o.Type == dict.TypeAliases, Memory: r.Memory}
	var changedText bytes.Buffer
	scan := &indexedScan{
		files:     files,
		base:      base,
		isAliases: format.Aliases,
		memory:    scanMemory,
		listed:    make(map[xxh3.Uint128]struct{}, base.Len()),
		changed:   dict.NewSourceWriter(scanMemory.Buffer(&changedText)),
	}
	scan.changed.Options = format

	name := files.Indexed
	if dict.DatabaseTypeOf(name.Type).IsBerkeleyDB() {
		name.Type = dbfile.TypeOfDB(files.VersionPath)
	}
	if err := dbfile.Scan(ctx, r.ConfigDir, name, scan.visit); err != nil {
		return nil, err
	}
	if scan.isAliases && !scan.hasAliasMarker {
		return nil, errNotAliases
	}
	version := base.Edit()
	version.DeleteAll(scan.unlistedKeys())

	changed, _, err := dict.LoadSource(&changedText, format)
	if err != nil {
		return nil, err
	}
	for key, value := range r.Memory.Entries(changed.All()) {
		version.Put(key, value)
	}
	if err := r.Memory.Err(); err != nil {
		return nil, err
	}
	return version.Table(), nil
}

func (s *indexedScan) visit(key, value []byte) error {
	// The listing begins when a running postmap has released its lock. The file then has another stamp, and would be read in vain.
	if len(s.listed) == 0 {
		if err := s.files.checkUnchanged(); err != nil {
			return err
		}
	}
	if string(key) == "@" && string(value) == "@" {
		s.hasAliasMarker = true
		return nil
	}
	if s.isAliases && dict.IsAliasMarker(key) {
		return nil
	}

	hash := xxh3.Hash128(key)
	countBefore := len(s.listed)
	s.listed[hash] = struct{}{}
	if len(s.listed) == countBefore {
		return nil // The key is repeated, and a lookup finds its first entry.
	}

	inBase, exists := s.base.Get(key)
	if exists {
		s.listedInBase++
	} else if err := s.memory.Check(bytesPerListedKey); err != nil {
		return err
	}
	if exists && bytes.Equal(inBase, value) {
		return nil
	}
	return s.changed.Entry(key, value)
}

// unlistedKeys returns the keys that the base has, and the indexed file lacks.
func (s *indexedScan) unlistedKeys() [][]byte {
	if s.listedInBase == s.base.Len() {
		return nil
	}
	var keys [][]byte
	for key := range s.base.All() {
		if _, isListed := s.listed[xxh3.Hash128(key)]; !isListed {
			keys = append(keys, bytes.Clone(key))
		}
	}
	return keys
}
