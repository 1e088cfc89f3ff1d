package adoptedfile

// This file names the state of a migrated file, from what a check has observed. The state alone decides whether the operator gets a
// warning. For example:
//
//	what happens                                   state            warning
//	the file is migrated                           stateUnchanged   no
//	somebody adds jobs@example.com to the file     stateDiffers     yes
//	somebody adds the same entry to the table      stateInSync      no
//	somebody renames the file                      stateMissing     no
//
// A file that may have an edit which its table lacks gets a warning, unless the operator has shown that they know.

// A fileState is the result of checking one file.
type fileState int

const (
	stateNotChecked   fileState = iota
	stateMissing                // the file does not exist, which is how an operator discards it
	stateInaccessible           // stat(2) fails for another reason, such as a directory with mode 700
	stateUnchanged              // the file is as it was when it was last merged, so it need not be compared

	// The entries of the file cannot be read, for example because it has passwords, and only root may read it.
	stateUnreadableChanged // the file may have an edit
	stateUnreadableQuiet   // nothing suggests an edit

	// The entries of the file were compared with the table.
	stateDiffers    // the file has an edit that the table lacks
	stateInSync     // the table has every edit of the file
	stateEmptied    // the file has lost all its entries, and the table has not
	stateKnownEmpty // the same, but the operator has acknowledged that, or had deleted the file before
)

func (s fileState) needsWarning() bool {
	return s == stateDiffers || s == stateEmptied || s == stateUnreadableChanged
}

// An observation is what a check has found out about a file. The check stops as soon as it knows enough, so a group of fields is zero
// if an earlier group decides the state.
type observation struct {
	isMissing      bool
	isInaccessible bool
	isFullyMerged  bool // the file has not changed since a merge that left nothing out

	isReadable          bool
	isEmptyAcknowledged bool // the operator knows that the file has no entries

	// These describe a file that is not readable.
	hasNewStat      bool // its size or modification time has changed since the last merge
	hasPendingEdits bool // it has earlier edits that are waiting for an operator

	// These describe a file that is readable.
	isEmptied           bool
	isRecreated         bool
	mergeChangesTable   bool // merging the file would change the table
	mergeLeavesEditsOut bool // merging the file would leave out some edits, such as conflicts
}

func stateOf(o observation) fileState {
	switch {
	case o.isMissing:
		return stateMissing
	case o.isInaccessible:
		return stateInaccessible
	case o.isFullyMerged:
		return stateUnchanged
	case o.isReadable:
		return stateOfReadable(o)
	default:
		return stateOfUnreadable(o)
	}
}

func stateOfReadable(o observation) fileState {
	switch {
	case o.isEmptied && (o.isEmptyAcknowledged || o.isRecreated):
		return stateKnownEmpty
	case o.isEmptied:
		return stateEmptied
	case o.mergeChangesTable, o.mergeLeavesEditsOut:
		return stateDiffers
	default:
		return stateInSync
	}
}

func stateOfUnreadable(o observation) fileState {
	switch {
	case o.isEmptyAcknowledged:
		return stateUnreadableQuiet
	case o.hasNewStat, o.hasPendingEdits:
		return stateUnreadableChanged
	default:
		return stateUnreadableQuiet
	}
}
