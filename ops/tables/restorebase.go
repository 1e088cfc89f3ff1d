package tables

// "postraft apply" writes only what its file has changed since the base, which is the last applied file. A restore that left the base as
// it is would look like a change of others, and the next apply would keep it. So a restore also brings back the base of its version:
//
//	                                 base   table
//	a backup is saved                ann    ann
//	an apply changes ann to bob      bob    bob
//	the backup is restored           ann    ann
//	the same file is applied again   bob    bob
//
// A snapshot file has that base. For a version from the history, restorebasehistory.go computes it. Like an apply, a restore stores a
// delta (applydelta.go), so that its undo can bring back the base that it has replaced.

import (
	"strings"

	"postraft/fsm"
)

// restoredDigestPrefix begins the file digest of a base that a restore has written. It tells the delta of a restore from that of an apply.
const restoredDigestPrefix = "restored:"

// isDeltaOfRestore reports whether a restore has stored a delta.
func isDeltaOfRestore(delta fsm.BaseDelta) bool {
	return strings.HasPrefix(delta.FileDigest, restoredDigestPrefix)
}

// canRestoreBase reports whether a table has a base that can be compared with a restored version. Either table may be nil.
func canRestoreBase(current, restored *fsm.Table) bool {
	return current.Base().IsKnown() && hasSameKindOfKeys(current, restored)
}

// planBaseFromSnapshot adds the base of a table that a snapshot file replaces to the plan.
func (p *Plan) planBaseFromSnapshot(name string, saved *fsm.Table) error {
	current := p.Peek(name)
	switch {
	case canRestoreBase(current, saved) && saved.Base().IsKnown():
		return p.planRestoredBase(name, current, saved, storedBase(saved))
	case canRestoreBase(current, saved):
		// The snapshot is older than all applies of the table, or comes from a cluster that has had none.
		return p.planRestoredBase(name, current, saved, p.baseAt(name, 0, current, saved))
	case saved.Base().IsKnown() || (saved.Base() != nil && current.Base() == nil):
		p.bases[name] = saved.Base()
	}
	return nil
}

// planBaseFromHistory adds the base of a table that is restored to its version at a Raft index to the plan.
func (p *Plan) planBaseFromHistory(change *TableChange, index uint64, restored *fsm.Table) error {
	if p.node.hasDomains() {
		return nil // A caller who is limited to some domains cannot deploy a file, so their restore is a change of others.
	}
	name := change.Name
	current := p.Peek(name)
	if !change.needsCommit() || !canRestoreBase(current, restored) {
		return nil
	}
	// A base is stored as its difference from the table. So an entry that somebody adds meanwhile, and that the commit leaves in place,
	// would become part of it.
	if change.payload.Action != fsm.ActionRestore {
		p.dependOnBaseInputs(name)
	}
	return p.planRestoredBase(name, current, restored, p.baseAt(name, index, current, restored))
}

// planRestoredBase adds a base to the plan. current and restored are the table before and after the commit.
func (p *Plan) planRestoredBase(name string, current, restored *fsm.Table, base appliedFile) error {
	versions := fileMerge{oldTable: current, newTable: restored, oldBase: storedBase(current), newBase: base}
	next, err := buildBase(versions, restoredDigestPrefix+base.table.Permanent().Digest().String(), p.state.Index)
	if err != nil {
		return err
	}
	p.bases[name] = next
	return nil
}
