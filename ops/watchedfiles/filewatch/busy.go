package filewatch

import (
	"context"

	"postraft/dict"
	"postraft/ops/api"
)

// A file that never stays unchanged for pollsUntilStable is sampled instead. It may be a ban list under
// attack, which is complete after every line. But it may also be rewritten by a slow script that
// appends line by line, and importing that would delete the entries that are still to come.
//
// A sample that deletes nothing is safe either way. One that deletes entries is held back until later
// samples show that they are not coming back.
const (
	pollsPerSample = 10

	// The number of later samples that must confirm one that deletes entries.
	confirmationsOfEdit    = 1
	confirmationsOfRewrite = 6 // if it deletes most of the table, or entries have come back before
)

var errMayBePartial = api.Errorf(api.Retry, "it keeps changing, and may be only partly written").
	Advise("it is imported when it has not changed for five seconds, or when no missing entry has returned for a minute")

// busyState is what a Watcher knows about a file since it was last stable.
type busyState struct {
	polls        int   // since the last sample
	smallestSize int64 // of the file since the last sample

	held          *version // the last sample, unless it was imported
	heldLoss      loss
	confirmations int  // consecutive samples in which nothing has come back
	mayBeRewrite  bool // a sample has looked like a part of a new version
}

// A loss counts what the import of a sample would take from the table.
type loss struct {
	removed int
	entries int // of the table

	// replaced also counts the lines of a pattern table that are overwritten.
	replaced int
}

func (l loss) isMostOfTable() bool {
	return 2*l.removed > l.entries
}

// importSample imports a file that keeps changing, as far as that is safe.
func (w *Watcher) importSample(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	sample, err := w.readVersion(ctx, changingFile)
	if err != nil {
		return err
	}
	lost, err := w.measureLoss(ctx, sample)
	if err != nil {
		return err
	}

	busy := &w.busy
	if busy.held != nil && !w.isDatabase() && hasReturnedKey(w.importedKeys, busy.held, sample) {
		busy.suspectRewrite()
	} else {
		busy.compare(lost)
	}
	if busy.isConfirmed() {
		confirmed := busy.held
		confirmed.isTrusted = confirmed.isTrusted || busy.confirmations >= confirmationsOfRewrite
		*busy = busyState{}
		if err := w.importVersion(ctx, confirmed); err != nil {
			return err
		}
		sample.tableExists = true
		lost, err = w.measureLoss(ctx, sample)
		if err != nil {
			return err
		}
	}

	// Without a table, lookups are deferred. A partial table would bounce mail instead.
	mayBeFirstPart := !sample.tableExists && w.sawCreation
	if mayBeFirstPart || lost.isMostOfTable() {
		busy.mayBeRewrite = true
	}
	if lost.replaced == 0 && !busy.mayBeRewrite {
		*busy = busyState{}
		return w.importVersion(ctx, sample)
	}

	busy.held = sample
	busy.heldLoss = lost
	busy.smallestSize = sample.size
	if !busy.mayBeRewrite {
		return nil
	}
	return errMayBePartial
}

// compare takes the loss of a new sample, and counts whether it confirms the held one.
func (b *busyState) compare(lost loss) {
	if b.held == nil {
		return
	}
	hasRecovered := lost.removed < b.heldLoss.removed || lost.replaced < b.heldLoss.replaced
	hasRestarted := b.heldLoss.replaced > 0 && 2*b.smallestSize < b.held.size
	hasCollapsed := lost.isMostOfTable() && !b.heldLoss.isMostOfTable()
	switch {
	case hasRecovered:
		b.suspectRewrite()
	case hasRestarted, hasCollapsed:
		b.confirmations = 0
	default:
		b.confirmations++
	}
}

// suspectRewrite records that an entry which the held sample lacks has come back.
func (b *busyState) suspectRewrite() {
	b.confirmations = 0
	b.mayBeRewrite = true
}

func (b *busyState) isConfirmed() bool {
	if b.mayBeRewrite {
		return b.confirmations >= confirmationsOfRewrite
	}
	return b.confirmations >= confirmationsOfEdit
}

// measureLoss compares a sample with the table.
func (w *Watcher) measureLoss(ctx context.Context, sample *version) (loss, error) {
	trial, err := w.dryRun(ctx, sample)
	if err != nil {
		return loss{}, err
	}
	lost := loss{
		removed:  trial.Removed,
		replaced: trial.Removed,
		entries:  trial.Removed + trial.Changed + trial.Unchanged,
	}
	if dict.IsPattern(sample.options.Type) {
		lost.replaced += trial.Changed // Their keys are line numbers.
	}
	return lost, nil
}
