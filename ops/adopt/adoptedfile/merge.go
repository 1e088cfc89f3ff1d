package adoptedfile

import (
	"cmp"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// A Merge is one version of a file, merged in memory into one version of its table.
type Merge struct {
	File  *TrackedFile
	Table *fsm.Table // before the merge

	files  Files         // zero if it is not known which files have the version
	base   *packed.Table // nil if it is unknown; the version then deletes nothing
	input  filemerge.Input
	result filemerge.Result
}

func (t *Tracker) newMerge(f *TrackedFile, request Request, files Files, version *packed.Table) *Merge {
	base := t.baseOf(f, request.Table)
	input := filemerge.Input{
		TableType:   request.Table.Type,
		HasLists:    request.HasLists,
		Base:        cmp.Or(base, new(packed.Table)),
		Version:     version,
		Table:       request.Table.Permanent(),
		OldText:     t.store.OldText(f.Original),
		ReadHistory: request.Log.Read,
	}
	return &Merge{File: f, Table: request.Table, files: files, base: base, input: input, result: filemerge.Merge(input)}
}

// Entries returns the permanent entries of the table after the merge.
func (m *Merge) Entries() *packed.Table {
	return m.result.Entries
}

// ChangesTable reports whether the merge needs a write.
func (m *Merge) ChangesTable() bool {
	return m.result.Entries.Digest() != m.input.Table.Digest()
}

// Changes returns what the merge does to the table.
func (m *Merge) Changes() filemerge.Changes {
	return filemerge.Compare(m.input.TableType, m.input.Table, m.result.Entries)
}

// Digest identifies the version.
func (m *Merge) Digest() string {
	return m.input.Version.Digest().String()
}

// Hold records that the version is not written. See api.HeldVersion for cause and remedy.
func (m *Merge) Hold(reason api.HoldReason, cause, remedy string) {
	changes := filemerge.Compare(m.input.TableType, m.input.Table, m.forcedResult().Entries)
	m.File.Held = &api.HeldVersion{Reason: reason, Cause: cause, Remedy: remedy, Digest: m.Digest(), KeyChanges: changes.Abridged()}
	m.File.HeldHasNewKeys = len(changes.Added) > 0
}

// HoldUnstored is Hold for a version that the agent has failed to store.
func (m *Merge) HoldUnstored(err error) {
	m.Hold(api.HeldRefused, cannotStore(err), "make room in the agent's data directory")
}

// Force ends the hold. Rules whose place is in doubt get the order of the file.
func (m *Merge) Force() {
	m.result = m.forcedResult()
	m.File.Held = nil
	m.File.HeldHasNewKeys = false
}

func (m *Merge) forcedResult() filemerge.Result {
	if len(m.result.Unordered) > 0 {
		return filemerge.MergeInFileOrder(m.input)
	}
	return m.result
}
