package people

// An undo reverts entries one by one, and keeps those that have changed since. That is right for an import. But the entries of a person
// depend on each other, and so do the tasks that have written them:
//
//	undone change        later change               what a plain undo would do
//	Rita becomes Rosa    Rosa goes on holiday       rosa@ keeps a forward whose copy bounces
//	Rita arrives         Rita joins sales@          sales@ keeps an address that no longer exists
//	Rita leaves sales@   Rita leaves the company    her successor gains sales@
//	Rita leaves sales@   another Rita gets rita@    the new Rita gains sales@
//
// This file refuses such an undo. It compares versions of the tables instead of recognizing tasks, so the later change may have come from
// any form or command, and no longer counts once it has been undone itself. An address is live if it is somebody's; see isLive.

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// PastTables returns the item that a key has had at some time. stored is the item that it has now.
type PastTables func(table, key string, stored dict.Item) dict.Item

// permanent is the Version of those tables without their temporary values.
func (past PastTables) permanent(table, key string, stored dict.Item) []byte {
	return past(table, key, stored).Permanent.Value
}

// A PlannedUndo describes the undo of a change that is not the newest one.
type PlannedUndo struct {
	Keys         []string   // of the entries that the change has written
	BeforeChange PastTables // just before the change
	AfterChange  PastTables // just after it
	Draft        Draft      // what the undo writes
	Now          time.Time  // to tell which temporary values have expired

	// LaterChanges returns the changes of an address's own entries since the change to undo, newest first.
	LaterChanges func(address string) []LaterChange
}

// A LaterChange has the tables just before and just after one change.
type LaterChange struct {
	Before   PastTables
	After    PastTables
	IsDirect bool // somebody has made it with a form or a command, and not by an undo or an import
}

// Check returns an error if the undo would restore an address only in part, would leave an alias that leads to an ended address, or
// would apply to the new owner of an address.
func (u PlannedUndo) Check(d *Directory) error {
	c := undoCheck{Directory: d, PlannedUndo: u}
	var startedOrEnded []string
	for _, key := range distinct(u.Keys) {
		if isUserAddress(key) && d.isLive(u.BeforeChange.permanent, key) != d.isLive(u.AfterChange.permanent, key) {
			startedOrEnded = append(startedOrEnded, key)
		}
	}
	for _, address := range distinct(startedOrEnded, c.addressesWithRestoredForward()) {
		if c.changesEntryAbout(address) && !c.restoresOwnEntries(address) {
			return api.ReasonUndoOvertaken.Errorf("the address %s has been changed since, so its mail would not go where it went before", address)
		}
	}
	for _, alias := range c.aliasesToCheck(startedOrEnded) {
		if recipient := c.endedRecipientOf(alias); recipient != "" {
			return api.ReasonUndoOvertaken.Errorf("because of a later change, %s would lead to %s, which would not be in use", alias.Key, recipient)
		}
	}
	for _, address := range without(distinct(c.restoredMembers(), c.addressesWithRestoredForward()), startedOrEnded) {
		if c.hasNewOwner(address) {
			return api.ReasonUndoOvertaken.Errorf("the address %s has ended and has been given out again since", address)
		}
	}
	return nil
}

type undoCheck struct {
	*Directory
	PlannedUndo
}

func (c undoCheck) stored(at api.Place) dict.Item {
	return c.Item(at.Table, []byte(at.Key))
}

func (c undoCheck) beforeChange(at api.Place) dict.Item {
	return c.BeforeChange(at.Table, at.Key, c.stored(at)).At(c.Now)
}

func (c undoCheck) afterUndo(at api.Place) dict.Item {
	return c.Draft.item(at.Table, at.Key, c.stored(at)).At(c.Now)
}

// revertedAliases returns the sorted places of the aliases that the undo writes.
func (c undoCheck) revertedAliases() []api.Place {
	places := slices.SortedFunc(maps.Keys(c.Draft), comparePlaces)
	return slices.DeleteFunc(places, func(at api.Place) bool { return !slices.Contains(c.ListTables, at.Table) })
}

// addressesWithRestoredForward returns the addresses that get a temporary forward back. Its recipients were chosen for the address as
// it was then. For example, the copy that a holiday forward keeps would bounce after a change of name.
func (c undoCheck) addressesWithRestoredForward() []string {
	var addresses []string
	for _, at := range c.revertedAliases() {
		restored := c.afterUndo(at)
		if restored.IsTemporary() && !c.stored(at).IsTemporary() {
			addresses = append(addresses, at.Key)
		}
	}
	return addresses
}

// restoredMembers returns the addresses that the undo puts back into an alias.
func (c undoCheck) restoredMembers() []string {
	var members []string
	for _, at := range c.revertedAliases() {
		members = append(members, without(allRecipientsOf(c.afterUndo(at)), distinct(allRecipientsOf(c.stored(at))))...)
	}
	return members
}

// hasNewOwner reports whether an address has ended since the change, and is live because somebody has given it out again.
func (c undoCheck) hasNewOwner(address string) bool {
	for _, later := range c.LaterChanges(address) {
		if !c.isLive(later.Before.permanent, address) && c.isLive(later.After.permanent, address) {
			return later.IsDirect && c.isLive(permanentValue, address)
		}
	}
	return false
}

// changesEntryAbout reports whether the undo changes an entry that has an address as its key or among its recipients.
func (c undoCheck) changesEntryAbout(address string) bool {
	for at, item := range c.Draft {
		recipients := slices.Concat(allRecipientsOf(item), allRecipientsOf(c.stored(at)))
		if at.Key == address || slices.Contains(recipients, address) {
			return true
		}
	}
	return false
}

// restoresOwnEntries reports whether, after the undo, each table has the values for an address that it had before the change.
func (c undoCheck) restoresOwnEntries(address string) bool {
	for _, table := range distinct(c.AllTables(), c.ListTables, c.tablesWhere(MayCloseAddresses)) {
		at := api.Place{Table: table, Key: address}
		wanted := c.beforeChange(at)
		result := c.afterUndo(at)
		if !bytes.Equal(wanted.Permanent.Value, result.Permanent.Value) || !bytes.Equal(wanted.Temporary.Value, result.Temporary.Value) {
			return false
		}
	}
	return true
}

// aliasesToCheck returns the aliases that the undo writes, and those that may name one of some addresses.
func (c undoCheck) aliasesToCheck(addresses []string) []api.Place {
	places := c.revertedAliases()
	for _, alias := range c.mentioningAny(c.stemsOf(addresses)) {
		if slices.Contains(c.ListTables, alias.Table) && !slices.Contains(places, alias.Place) {
			places = append(places, alias.Place)
		}
	}
	return places
}

// endedRecipientOf returns a recipient of an alias who is not live after the undo, or "". It ignores those for whom the undo is not to
// blame, because the alias has that fault now, or has had it before the change.
func (c undoCheck) endedRecipientOf(alias api.Place) string {
	recipientsNow := setOf(allRecipientsOf(c.stored(alias)))
	recipientsBefore := setOf(allRecipientsOf(c.beforeChange(alias)))
	revertedStems := setOf(c.stemsOf(c.Keys))
	for _, recipient := range distinct(allRecipientsOf(c.afterUndo(alias))) {
		// A list can have thousands of members, so those whom the undo does not concern are not traced.
		isUnaffected := recipientsNow[recipient] && !revertedStems[c.stemOf(recipient)]
		if isUnaffected || !isUserAddress(recipient) || c.isLive(c.Draft.Permanent, recipient) {
			continue
		}
		isFaultNow := recipientsNow[recipient] && !c.isLive(permanentValue, recipient)
		wasFaultBefore := recipientsBefore[recipient] && !c.isLive(c.BeforeChange.permanent, recipient)
		if !isFaultNow && !wasFaultBefore {
			return recipient
		}
	}
	return ""
}
