package sourcesync

// An operator can give a migrated table a removal limit, to be warned of a large deletion. Postfix still gets the server's answers, and
// needs the raft table only in an outage. If the limit refused the whole sync, the table would miss all later changes too, and send mail to
// old destinations in that outage. So the limit holds back only the deletions:
//
//	raft table   ann: a   bob: b   eve: e
//	server       ann: x                     joe: j
//	imported     ann: x   bob: b   eve: e   joe: j
//
// The sync then fails all the same, so that the table is stale and the operator is warned until the rows are back or a sync is forced.
//
// This does not apply to an emptied table, or to one that answers without its server (deletions.go). Their syncs are refused whole.

import (
	"errors"
	"iter"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// holdExcessDeletions adds the deleted entries of a table to those that a sync imports, if they are more than its limit allows.
func (b *batch) holdExcessDeletions(t *tableSync, table *fsm.Table) error {
	if t.mayDelete != upToLimitOrNone || t.options.DryRun {
		return nil // A dry run shows the deletions, and that the limit refuses them.
	}
	stored := table.Permanent()
	completed, deleted, err := withDeletedEntries(t.entries, stored)
	if err != nil {
		return err
	}
	excess := b.excessRemoval(t, deleted, stored.Len())
	if excess == "" {
		return nil
	}
	t.entries = completed.All()
	t.heldDeletions = api.ReasonRemovalLimit.Errorf("the table keeps its deleted entries, because it would lose %s", excess).
		Advise("all other changes were applied; restore the entries in the source, and run: postraft source sync %s; "+
			"only if the source is correct, run: postraft source sync %[1]s --force", t.name())
	return nil
}

// holdsOnlyDeletions reports whether a sync has failed for its deletions alone. Such a table keeps its usual schedule.
func (t *tableSync) holdsOnlyDeletions() bool {
	return t.heldDeletions != nil && errors.Is(t.err, t.heldDeletions)
}

// withDeletedEntries returns the delivered entries together with the stored ones that they lack, and the number of the latter.
func withDeletedEntries(delivered iter.Seq2[[]byte, []byte], stored *packed.Table) (completed *packed.Table, deleted int, err error) {
	entries, err := packed.Build(delivered)
	if err != nil {
		return nil, 0, err
	}
	editor := entries.Edit()
	for change := range fsm.Diff(stored, entries) {
		if change.New == nil {
			editor.Put(change.Key, change.Old)
			deleted++
		}
	}
	return editor.Table(), deleted, nil
}
