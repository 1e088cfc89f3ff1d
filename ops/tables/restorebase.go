package tables

// "postraft apply" deploys a file to a table. It remembers that file as the table's base, and next time writes only what the file has
// changed since. Any other difference between the base and the table counts as somebody's direct edit, which an apply keeps.
//
// If a restore changed only the table, it would count as a direct edit too, and applying the file again would do nothing. So a restore
// also restores the base. For a key whose value is ann or bob:
//
//	                                 base   table
//	a backup is saved                ann    ann
//	an apply changes ann to bob      bob    bob
//	the backup is restored           ann    ann
//	the same file is applied again   bob    bob
//
// A snapshot file normally contains the base. For a version from the history, restorebasehistory.go computes it.
//
// Invariant: a restore that replaces a comparable base stores a delta (applydelta.go), from which its undo rebuilds that base.

import (
	"strings"

	"postraft/fsm"
)

// restoredDigestPrefix begins the file digest of a base that a restore has written. It tells the delta of a restore from that of an apply.
const restoredDigestPrefix = "restored:"

// isDeltaOfRestore reports whether a delta was stored by a restore, and not by an apply.
func isDeltaOfRestore(delta fsm.BaseDelta) bool {
	return strings.HasPrefix(delta.FileDigest, restoredDigestPrefix)
}

// beforeFirstApply is a Raft index that precedes every apply.
const beforeFirstApply = 0

// hasComparableBase reports whether the current table has a known base, and the same kind of keys as its restored version. Either table
// may be nil.
func hasComparableBase(current, restored *fsm.Table) bool {
	return current.Base().IsKnown() && hasSameKindOfKeys(current, restored)
}

// planBaseFromSnapshot plans the base of a table that is restored from a snapshot file.
func (p *Plan) planBaseFromSnapshot(name string, restored *fsm.Table) error {
	current := p.Peek(name)
	if !hasComparableBase(current, restored) {
		// For example, the table has been dropped, or has another type now. No delta can be computed, so the base is copied as it is.
		if isBaseWorthCopying(current, restored) {
			p.bases[name] = restored.Base()
		}
		return nil
	}
	if restored.Base().IsKnown() {
		return p.planRestoredBase(name, current, restored, storedBase(restored))
	}
	// The snapshot is older than all applies of the table, or comes from a cluster that has had none.
	return p.planRestoredBase(name, current, restored, p.baseAt(name, beforeFirstApply, current, restored))
}

// isBaseWorthCopying reports whether the base in a snapshot file tells the next apply more than the base of the current table.
func isBaseWorthCopying(current, restored *fsm.Table) bool {
	if restored.Base().IsKnown() {
		return true
	}
	// A base that has outgrown its size limit is unknown, but still has the digest of its file. That is better than no base at all.
	hasOnlyDigest := restored.Base() != nil
	return hasOnlyDigest && current.Base() == nil
}

// planBaseFromHistory plans the base of a table that is restored to its version at a Raft index.
func (p *Plan) planBaseFromHistory(change *TableChange, index uint64, restored *fsm.Table) error {
	if p.node.hasDomains() {
		return nil // A caller who is limited to some domains cannot deploy a file, so their restore counts as a direct edit.
	}
	name := change.Name
	current := p.Peek(name)
	if !change.needsCommit() || !hasComparableBase(current, restored) {
		return nil
	}
	// A base is stored as its difference from the table. An entry that somebody adds between the plan and the commit would therefore
	// count as part of the file, unless the commit replaces the whole table.
	replacesWholeTable := change.payload.Action == fsm.ActionRestore
	if !replacesWholeTable {
		p.dependOnBaseInputs(name)
	}
	return p.planRestoredBase(name, current, restored, p.baseAt(name, index, current, restored))
}

// planRestoredBase makes the commit store a base with a delta. current and restored are the table before and after the commit.
func (p *Plan) planRestoredBase(name string, current, restored *fsm.Table, base appliedFile) error {
	versions := fileMerge{
		oldTable: current,
		newTable: restored,
		oldBase:  storedBase(current),
		newBase:  base,
	}
	fileDigest := restoredDigestPrefix + base.table.Permanent().Digest().String()
	next, err := buildBase(versions, fileDigest, p.state.Index)
	if err != nil {
		return err
	}
	p.bases[name] = next
	return nil
}
