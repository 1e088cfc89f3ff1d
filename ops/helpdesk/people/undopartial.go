package people

// One address can have entries in several tables, such as a mailbox, an alias and an access rule. An undo keeps the entries that have
// changed since, so it may revert only some of them. This file refuses that:
//
//	undone change       later change           what a plain undo would do
//	Rita becomes Rosa   Rosa goes on holiday   rosa@ loses its mailbox, but keeps a forward whose copy bounces
//
// Invariant: an undo that creates or ends an address, or restores its temporary forward, gives all entries of the address the values that
// they had before the change.

import (
	"bytes"
	"slices"

	"postraft/ops/api"
)

// refusePartialRestore returns an error if the undo would restore an address only in part. createdOrEnded are the addresses that the change
// to undo has created or ended.
func (c undoCheck) refusePartialRestore(createdOrEnded []string) error {
	for _, address := range distinct(createdOrEnded, c.addressesWithRestoredForward()) {
		if c.changesEntryAbout(address) && !c.restoresOwnEntries(address) {
			return api.ReasonUndoOvertaken.Errorf("the address %s has been changed since, so its mail would not go where it went before", address)
		}
	}
	return nil
}

// changesEntryAbout reports whether the undo changes an entry that has an address as its key or among its recipients.
func (c undoCheck) changesEntryAbout(address string) bool {
	for at, item := range c.Draft {
		recipients := slices.Concat(allRecipientsOf(item), allRecipientsOf(c.itemNow(at)))
		if at.Key == address || slices.Contains(recipients, address) {
			return true
		}
	}
	return false
}

// restoresOwnEntries reports whether, after the undo, each table has the values for an address that it had before the change.
func (c undoCheck) restoresOwnEntries(address string) bool {
	for _, table := range distinct(c.AllTables(), c.ListTables, c.rejectionTables()) {
		at := api.Place{Table: table, Key: address}
		before := c.itemBeforeChange(at)
		after := c.itemAfterUndo(at)
		if !bytes.Equal(before.Permanent.Value, after.Permanent.Value) || !bytes.Equal(before.Temporary.Value, after.Temporary.Value) {
			return false
		}
	}
	return true
}
