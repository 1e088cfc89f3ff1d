package exporter

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/verify"
	"postraft/ops/mirror"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// This file describes what an exported file must contain, and compares a file on disk with that. A file cannot hold all that a raft table
// has. Most entries that expire are left out; see temporary.go. The note of an entry becomes a comment above it:
//
//	# requested in ticket 4711
//	sales@example.com alice@example.com
//
// The entries of a pattern table (cidr, regexp, pcre) are its lines, with the line numbers as keys.

// contents is what a revert writes to the files of one table. It is a mirror.Source.
type contents struct {
	name    string            // of the raft table
	table   *fsm.Table        // the raft table
	entries *packed.Table     // those that Postfix must find: the permanent ones, those in kept, and the effective unmerged ones
	notes   map[string]string // by key; they become comments

	kept     []load.KeptEntry // the temporary entries that become permanent
	unmerged unmergedLines
}

func newContents(name string, table *fsm.Table, entries *packed.Table) *contents {
	c := &contents{name: name, table: table, entries: entries}
	if table.Type == dict.TypeCIDR {
		c.notes = notesOfNetworks(table, entries)
		return c
	}
	c.notes = map[string]string{}
	for key, item := range table.AnnotatedItems() {
		if _, isWritten := entries.Get(key); isWritten && item.Permanent.Note != "" {
			c.notes[string(key)] = item.Permanent.Note
		}
	}
	return c
}

// notesOfNetworks returns the notes of a cidr table by the keys of its lines. The table has them by network.
func notesOfNetworks(table *fsm.Table, lines *packed.Table) map[string]string {
	byText := map[string]string{}
	for network, item := range table.AnnotatedItems() {
		if item.Permanent.Note != "" {
			byText[string(pattern.NetworkLine(network, item.Permanent.Value))] = item.Permanent.Note
		}
	}
	notes := map[string]string{}
	for key, line := range lines.All() {
		if note := byText[string(line)]; note != "" {
			notes[string(key)] = note
		}
	}
	return notes
}

// Tables implements mirror.Source.
func (c *contents) Tables(context.Context) ([]fsm.TableInfo, error) {
	info := fsm.TableInfo{
		Name:    c.name,
		Type:    c.table.Type,
		Entries: c.entries.Len(),
		Version: c.table.Version,
		Digest:  c.entries.Digest().String(),
	}
	info.Settings.NoUTF8 = c.table.Settings.NoUTF8
	return []fsm.TableInfo{info}, nil
}

// Entries implements mirror.Source.
func (c *contents) Entries(_ context.Context, _ string, prefix []byte, emit func(key, value []byte) error) error {
	for key, value := range c.entries.Prefix(prefix) {
		if err := emit(key, value); err != nil {
			return err
		}
	}
	return nil
}

// lookup answers as a raft table with these contents would.
func (c *contents) lookup(keys []string, utf8Only bool) ([]load.Answer, error) {
	source := &load.Source{All: c.entries.All(), NoUTF8: c.table.Settings.NoUTF8}
	if dict.IsPattern(c.table.Type) {
		rules, _, err := pattern.CompileLenient(c.table.Type, pattern.Text(c.entries.All()))
		if err != nil {
			return nil, err
		}
		source.Rules = rules
	}
	return source.Lookup(keys, utf8Only)
}

// keep adds temporary entries, each below a comment with its end.
func (c *contents) keep(kept []load.KeptEntry) {
	for _, entry := range kept {
		c.notes[entry.Key] = load.TemporaryComment(entry.Note, entry.End)
	}
	c.entries = load.WithKeptEntries(c.entries, kept)
	c.kept = kept
}

// keepUnmerged adds the lines of the file that the raft table has never received.
func (c *contents) keepUnmerged(lines unmergedLines) {
	c.entries = withValues(c.entries, lines.effective)
	c.unmerged = lines
}

// withValues returns entries in which some keys have the given values.
func withValues(entries *packed.Table, values map[string][]byte) *packed.Table {
	if len(values) == 0 {
		return entries
	}
	editor := entries.Edit()
	for key, value := range values {
		editor.Put([]byte(key), value)
	}
	return editor.Table()
}

// explains reports whether a text differs from its database in exactly the lines that wait for postmap(1). mismatch may be nil.
func (c *contents) explains(mismatch *filemerge.Changes) bool {
	if mismatch == nil || len(mismatch.Deleted) > 0 {
		return false
	}
	differing := slices.Concat(mismatch.Added, mismatch.Changed)
	slices.Sort(differing)
	return slices.Equal(differing, sortedKeys(c.unmerged.awaitingPostmap))
}

// describeTemporaryEntries returns notes for the operator about the temporary entries that the file gets, and about those that it lacks.
func (c *contents) describeTemporaryEntries() []string {
	var notes, kept, dropped []string
	isKept := map[string]bool{}
	for _, entry := range c.kept {
		isKept[entry.Key] = true
		kept = append(kept, fmt.Sprintf("%q (until %s)", entry.Key, entry.End))
	}
	for key := range c.table.TemporaryItems() {
		if !isKept[string(key)] {
			dropped = append(dropped, string(key))
		}
	}
	if len(kept) > 0 {
		notes = append(notes, "mail may be rejected without these temporary entries, so the file gets them, and they no longer expire "+
			"on this relay: "+strings.Join(kept, ", "))
	}
	if len(dropped) > 0 {
		entriesEnd := plural.Count(len(dropped), "temporary entry ends", "temporary entries end")
		notes = append(notes, fmt.Sprintf("%s now on this relay, because entries in a file cannot expire: %s", entriesEnd, verify.Abridge(dropped)))
	}
	return notes
}

// differences returns the changes that an import of a file would make to the contents. So Old is the value of the contents, and New that
// of the file.
func (c *contents) differences(file *load.Source) ([]fsm.Change, error) {
	if c.equalsPatternFile(file) {
		return nil, nil
	}
	entries, err := packed.Build(file.All)
	if err != nil {
		return nil, err
	}
	var changes []fsm.Change
	for change := range fsm.Diff(c.entries, entries) {
		// postalias(1) normalizes values, so that "a,b" is read back as "a, b".
		isOnlyNormalized := file.Aliases && load.IsStoredAs(string(change.Old), string(change.New))
		if !isOnlyNormalized {
			change.Key = bytes.Clone(change.Key)
			changes = append(changes, change)
		}
	}
	return changes, nil
}

// equalsPatternFile reports whether the file of a pattern table has exactly these rules, with their notes as additional comment lines.
func (c *contents) equalsPatternFile(file *load.Source) bool {
	if !dict.IsPattern(c.table.Type) {
		return false
	}
	var text []byte
	for key, line := range c.entries.All() {
		text = mirror.AppendRule(text, line, c.notes[string(key)])
	}
	return bytes.Equal(file.Text, text)
}

// countMissingNotes returns how many notes are not comments in a file, which may be nil.
func (c *contents) countMissingNotes(file *load.Source) int {
	if file == nil {
		return len(c.notes)
	}
	if c.equalsPatternFile(file) {
		return 0
	}
	missing := len(c.notes)
	for _, comment := range file.Comments {
		if note, exists := c.notes[string(comment.Key)]; exists && hasNote(comment.Note, note) {
			missing--
		}
	}
	return missing
}

// countChanges counts the differences of a file by kind, in the form of the result of an import.
func (c *contents) countChanges(file *load.Source, differences []fsm.Change) tables.ImportResult {
	if dict.IsPattern(c.table.Type) {
		// The differences are by line number, which one new rule can change for all others.
		rules := filemerge.Compare(c.table.Type, c.entries, tableOfSource(file))
		return tables.ImportResult{
			Added:     len(rules.Added),
			Changed:   len(rules.Changed),
			Removed:   len(rules.Deleted),
			Unchanged: max(0, file.Entries-len(rules.Added)-len(rules.Changed)),
		}
	}
	counts := changeset.Count(slices.Values(differences))
	return tables.ImportResult{
		Added:     counts.Added,
		Changed:   counts.Changed,
		Removed:   counts.Removed,
		Unchanged: c.entries.Len() - counts.Changed - counts.Removed,
	}
}
