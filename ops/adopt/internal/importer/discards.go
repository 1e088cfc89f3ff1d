package importer

// A key is in conflict if its file and its raft table have changed it differently. "adopt --repair" ends such a conflict by discarding the
// value of the file: it records the line as merged, and never warns of it again. But a new conflict can arise at any moment:
//
//	14:00  The plan shows a conflict for ann, and asks for confirmation.
//	14:01  Somebody runs "postraft put" for bob, whose line in the file is edited too.
//	14:02  The operator confirms, without having seen the conflict for bob.
//
// Invariant: a repair discards only the values of conflicts that the operator has seen. Each edit lists those in shownConflicts. If the
// commit finds any other, it warns, and leaves all conflicts of that file open, as a run without --repair does.

import (
	"fmt"

	"postraft/ops/adopt/adoptedfile"
)

// DiscardsValues reports whether Commit ends some conflict by discarding the value of a file.
func (o *OriginalEdits) DiscardsValues() bool {
	for _, e := range o.fileEdits {
		if e.facts.IsRepair && len(e.shownConflicts) > 0 {
			return true
		}
	}
	return false
}

// LimitDiscardsTo lets Commit discard only the values that the confirmed plan has shown. adopt plans again after the confirmation, and
// the operator does not see that second plan, which is o.
func (o *OriginalEdits) LimitDiscardsTo(confirmed *OriginalEdits) {
	shownByTable := map[string][]string{}
	for _, e := range confirmed.fileEdits {
		shownByTable[e.original.Table] = append(shownByTable[e.original.Table], e.shownConflicts...)
	}
	for i, e := range o.fileEdits {
		o.fileEdits[i].shownConflicts = shownByTable[e.original.Table]
	}
}

// unseenConflicts returns the keys in conflict that the operator has not been shown.
func (e fileEdit) unseenConflicts() []string {
	wasShown := map[string]bool{}
	for _, key := range e.shownConflicts {
		wasShown[key] = true
	}
	var unseen []string
	for _, key := range e.decide().Conflicts {
		if !wasShown[key] {
			unseen = append(unseen, key)
		}
	}
	return unseen
}

// unseenConflictWarnings returns the warning about the unseen conflicts of an edit, if it has any.
func (o *OriginalEdits) unseenConflictWarnings(e fileEdit) []string {
	keys := e.unseenConflicts()
	if len(keys) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s has just come into conflict with the raft table %s, so these keys are NOT carried over: %s; "+
		"to see their values, repeat the command", e.original.Path, e.original.Table, o.listKeys(keys))}
}

// stateAfterMerge returns the state to save for the file of an edit. It says which lines count as merged, including the discarded ones.
func (e fileEdit) stateAfterMerge() adoptedfile.MergeState {
	if len(e.unseenConflicts()) == 0 {
		return e.decide().StateAfterMerge
	}
	withoutRepair := e
	withoutRepair.facts.IsRepair = false
	return withoutRepair.decide().StateAfterMerge
}
