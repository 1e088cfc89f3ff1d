package people

// An address that has ended can be given to somebody else. An undo knows only the address, so it would give the new owner what the previous
// one had. This file refuses that:
//
//	undone change        later changes                               what a plain undo would do
//	Rita leaves sales@   Rita departs, and another Rita gets rita@   the new Rita gains sales@
//
// Invariant: only a form or a command makes a new owner. If an undo or an import brings an address back, it is the same person's.

import "postraft/ops/api"

// refuseNewOwner returns an error if the undo would give a membership or a forward to the new owner of an address. It skips createdOrEnded,
// the addresses that the change to undo has itself created or ended, because refusePartialRestore judges those.
func (c undoCheck) refuseNewOwner(createdOrEnded []string) error {
	restored := distinct(c.restoredMembers(), c.addressesWithRestoredForward())
	for _, address := range without(restored, createdOrEnded) {
		if c.hasNewOwner(address) {
			return api.ReasonUndoOvertaken.Errorf("the address %s has ended and has been given out again since", address)
		}
	}
	return nil
}

// restoredMembers returns the addresses that the undo puts back into an alias.
func (c undoCheck) restoredMembers() []string {
	var restored []string
	for _, alias := range c.revertedAliases() {
		membersNow := distinct(allRecipientsOf(c.itemNow(alias)))
		membersAfterUndo := allRecipientsOf(c.itemAfterUndo(alias))
		restored = append(restored, without(membersAfterUndo, membersNow)...)
	}
	return restored
}

// hasNewOwner reports whether an address has ended since the change, and is live because somebody has given it out again. The newest
// change that has created the address decides.
func (c undoCheck) hasNewOwner(address string) bool {
	for _, later := range c.LaterChanges(address) {
		hasCreatedAddress := !c.wasLiveIn(later.Before, address) && c.wasLiveIn(later.After, address)
		if hasCreatedAddress {
			return later.IsDirect && c.isLiveNow(address)
		}
	}
	return false
}
