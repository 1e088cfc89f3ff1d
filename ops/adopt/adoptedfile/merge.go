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

	files   Files // zero if it is not known which files have the version
	hasBase bool  // otherwise the base is unknown and counts as empty, so that the version deletes nothing
	input   filemerge.Input
	result  filemerge.Result
}

func (e *examination) newMerge(files Files, version *packed.Table) *Merge {
	base := e.base()
	input := filemerge.Input{
		TableType:     e.request.Table.Type,
		HasLists:      e.request.HasLists,
		Base:          cmp.Or(base, new(packed.Table)),
		Version:       version,
		Table:         e.request.Table.Permanent(),
		OldText:       e.tracker.store.OldText(e.file.Original),
		BeforeDiscard: e.tracker.store.version(e.file.Table, e.file.BeforeDiscard),
		ReadHistory:   e.request.Log.Read,
	}
	return &Merge{
		File:    e.file,
		Table:   e.request.Table,
		files:   files,
		hasBase: base != nil,
		input:   input,
		result:  filemerge.Merge(input),
	}
}

// Entries returns the permanent entries of the table after the merge.
func (m *Merge) Entries() *packed.Table {
	return m.result.Entries
}

// isInTable reports whether the table already has every edit that the merge would write.
func (m *Merge) isInTable() bool {
	return len(m.result.Unordered) == 0 && m.result.Entries.Digest() == m.input.Table.Digest()
}

// Changes returns what the merge does to the table.
func (m *Merge) Changes() filemerge.Changes {
	return filemerge.Compare(m.input.TableType, m.input.Table, m.result.Entries)
}

// Digest identifies the version.
func (m *Merge) Digest() string {
	return m.input.Version.Digest().String()
}

// Hold records in the Status of the file that the version is not written, and what forcing it would change.
func (m *Merge) Hold(hold *Hold) {
	changes := filemerge.Compare(m.input.TableType, m.input.Table, m.forcedResult().Entries)
	m.File.Held = &api.HeldVersion{
		Reason:     hold.Reason,
		Cause:      hold.Cause,
		Remedy:     hold.Remedy,
		Digest:     m.Digest(),
		KeyChanges: changes.Abridged(),
	}
	m.File.HeldHasNewKeys = len(changes.Added) > 0
}

// Force ends the hold. Rules whose place is in doubt get the order of the file.
func (m *Merge) Force() {
	m.result = m.forcedResult()
	m.File.endHold()
}

func (m *Merge) forcedResult() filemerge.Result {
	if len(m.result.Unordered) > 0 {
		return filemerge.MergeInFileOrder(m.input)
	}
	return m.result
}
