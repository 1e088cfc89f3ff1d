package adoptedfile

// A three-way merge of a file into a table compares both with a merge base. This file advances that base, so that each edit of the file
// reaches the table only once. For example:
//
//  1. Somebody adds jobs@ to the file. That has no effect yet, so they add it to the table too.
//  2. The two now agree, and the base gets jobs@, although no merge has run (stateWithoutMerge).
//  3. Somebody deletes jobs@ from the table. The next merge finds its line in the base, and so does not add it again.
//
// A key that a merge leaves to an operator keeps its old value in the base, so that the next merge reports it again (stateAfterMerge).
// Beside the base, the state has the previous file: the entries that the file had when the state was saved.

import (
	"slices"

	"postraft/fsm/packed"
)

// stateAfterMerge returns the state to save once the table has got the merged entries.
func stateAfterMerge(f MergeInput, keys keysByStatus) MergeState {
	if f.IsRepair {
		return fullyMerged(f.File) // An operator has reviewed every key.
	}
	unresolved := slices.Concat(keys[dormantEdit], keys[conflict])
	if f.IsPartlyMerged && len(unresolved) == 0 {
		return fullyMerged(f.File) // An operator has resolved by hand what the previous merge left.
	}

	// An outdated file may lack a key that has since been deleted from the table. That key stays in the base too, so that it does not
	// return to the table when somebody brings the file up to date.
	keptInBase := slices.Concat(unresolved, keys[deletedEverywhere])
	return MergeState{
		Base:           withValuesFrom(f.File, f.Base, keptInBase),
		PreviousFile:   f.File,
		IsPartlyMerged: len(unresolved) > 0 && (f.IsPartlyMerged || f.isFileEdited()),
	}
}

// stateWithoutMerge returns the state to save while the table stays as it is. Only the keys that need no merge advance.
func stateWithoutMerge(f MergeInput, keys keysByStatus) MergeState {
	if f.isFileReplaced() {
		// A replaced file is recognized by how much it differs from the previous file, so the previous file must stay until the merge.
		state := f.MergeState
		state.Base = withCommonEntries(f.Base, f.File, f.Table)
		return state
	}

	isMissingInFile := func(key string) bool { return !valueOf(f.File, key).exists }
	done := slices.Clone(keys[nothingToMerge])
	mayBeHalfWritten := slices.ContainsFunc(keys[newEdit], isMissingInFile)
	if mayBeHalfWritten {
		// The missing lines may be back in a moment. If they had left the base, they would then count as new.
		done = slices.DeleteFunc(done, isMissingInFile)
	}
	return f.MergeState.WithKeysMerged(f.File, done)
}

// WithKeysMerged returns the state in which the given keys count as merged, with the values that they have in file.
func (s MergeState) WithKeysMerged(file *packed.Table, keys []string) MergeState {
	previousFile := withValuesFrom(s.PreviousFile, file, keys)

	// Copying an edit into the previous file hides it from the next merge, which must still know that somebody has edited the file.
	hidesEdit := previousFile.Digest() != s.PreviousFile.Digest()
	return MergeState{
		Base:           withValuesFrom(s.Base, file, keys),
		PreviousFile:   previousFile,
		IsPartlyMerged: s.IsPartlyMerged || hidesEdit,
	}
}
