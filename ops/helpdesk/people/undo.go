package people

// An undo reverts entries one by one, and keeps those that have changed since. That is right for an import. But the entries of a person
// depend on each other: if Rita arrives and later joins sales@, the undo of her arrival would leave a dead address in sales@. This file
// refuses such an undo, by three rules. Each has a file with its examples:
//
//	undopartial.go      an address is restored completely, or not at all
//	undorecipients.go   no alias is left with a dead recipient
//	undoowner.go        nothing is given to the new owner of an address
//
// An address is live if it is somebody's and its mail reaches a recipient, and otherwise dead. Temporary forwards do not count.
//
// Invariant: the rules compare versions of the tables, and do not recognize tasks. So a later change may have come from any form or command,
// and no longer counts once it has been undone itself.

import (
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

// Check returns an error if the undo would restore an address only in part, would leave an alias with a dead recipient, or would apply to
// the new owner of an address.
func (u PlannedUndo) Check(d *Directory) error {
	c := undoCheck{Directory: d, PlannedUndo: u}
	createdOrEnded := c.addressesCreatedOrEnded()
	if err := c.refusePartialRestore(createdOrEnded); err != nil {
		return err
	}
	if err := c.refuseDeadRecipient(createdOrEnded); err != nil {
		return err
	}
	return c.refuseNewOwner(createdOrEnded)
}

// An undoCheck shows the tables at three times: before the change to undo, now, and after the undo.
type undoCheck struct {
	*Directory
	PlannedUndo
}

func (c undoCheck) itemBeforeChange(at api.Place) dict.Item {
	return c.BeforeChange(at.Table, at.Key, c.itemNow(at)).At(c.Now)
}

func (c undoCheck) itemNow(at api.Place) dict.Item {
	return c.Item(at.Table, []byte(at.Key))
}

func (c undoCheck) itemAfterUndo(at api.Place) dict.Item {
	return c.Draft.item(at.Table, at.Key, c.itemNow(at)).At(c.Now)
}

func (c undoCheck) wasLiveIn(past PastTables, address string) bool {
	return c.isLive(past.permanent, address)
}

func (c undoCheck) isLiveNow(address string) bool {
	return c.isLive(permanentVersion, address)
}

func (c undoCheck) isLiveAfterUndo(address string) bool {
	return c.isLive(c.Draft.Permanent, address)
}

// addressesCreatedOrEnded returns the sorted addresses that the change to undo has made live or dead. A change of name does both.
func (c undoCheck) addressesCreatedOrEnded() []string {
	var addresses []string
	for _, key := range distinct(c.Keys) {
		if isUserAddress(key) && c.wasLiveIn(c.BeforeChange, key) != c.wasLiveIn(c.AfterChange, key) {
			addresses = append(addresses, key)
		}
	}
	return addresses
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
		if c.itemAfterUndo(at).IsTemporary() && !c.itemNow(at).IsTemporary() {
			addresses = append(addresses, at.Key)
		}
	}
	return addresses
}
