package tables

import (
	"context"
	"iter"

	"postraft/dict"
	"postraft/fsm"
)

// ImportOptions are the options of an import.
type ImportOptions struct {
	Type   string // of the table, if the import creates it; empty means dict.TypeHash
	Merge  bool   // keep entries that are not in the import
	DryRun bool   // only count what would change

	// NoUTF8 turns the table setting of that name on, and UTF8 turns it off. With neither, the
	// setting is kept. The keys must be folded accordingly. A pattern table ignores both.
	NoUTF8, UTF8 bool

	// Force allows the import to exceed the table's max-removal, to add entries that
	// dict.CheckUseful refuses, and to add keys that look like the rules of a pattern table.
	Force bool

	// MayBeEmpty allows the import to create a table without entries, as Force does. That is
	// refused by default, because the program that produced the entries may have failed, and
	// every lookup would then answer "not found".
	MayBeEmpty bool

	// Digest is the digest of the entries, as in fsm.TableInfo, or empty if it is unknown. If the
	// table's permanent entries already have this digest, Entries is not read.
	Digest string

	// IfDigest, Accept and IfVersion are preconditions, for callers that have only these options. Others set ExecuteOptions.If.
	IfDigest  string                   // that the table or its permanent entries must have; empty means any
	Accept    func(digest string) bool // see IfContent
	IfVersion *uint64                  // that the table must have, or 0 if it must not exist; nil means any

	// NewVersion gives the table a new version even if nothing differs, so that an import which has read its source
	// earlier notices this one. It has no effect on an empty table or a pattern table.
	NewVersion bool

	// Annotations are the notes and the temporary values to import, besides the entries. Their keys must be folded. They never
	// remove a note or a temporary value that the table has.
	Annotations []dict.Annotation

	// Keep lists keys of a hash table that stay as they are, whatever the import has for them.
	Keep [][]byte

	// Way is recorded in the history. Zero means fsm.WayImport.
	Way fsm.Way

	isReplica bool // another cluster has accepted the entries, so their content is not checked
}

// TakesBytes reports whether a table with the given settings has NoUTF8 after the import.
func (o ImportOptions) TakesBytes(now dict.Settings) bool {
	return o.NoUTF8 || (now.NoUTF8 && !o.UTF8)
}

// changesFolding reports whether the import changes how the keys of a table are folded.
func (o ImportOptions) changesFolding(table *fsm.Table) bool {
	if table == nil || dict.IsPattern(table.Type) {
		return false
	}
	return o.TakesBytes(table.Settings) != table.Settings.NoUTF8
}

// An Importer imports entries into tables. Both a client and the agent's own service implement it,
// so that a file can be watched from inside or outside the agent.
type Importer interface {
	// Tables describes all tables.
	Tables(ctx context.Context) ([]fsm.TableInfo, error)

	// Import replaces the content of a table. The keys must be in strictly ascending order.
	Import(ctx context.Context, table string, opts ImportOptions,
		entries iter.Seq2[[]byte, []byte]) (ImportResult, error)
}
