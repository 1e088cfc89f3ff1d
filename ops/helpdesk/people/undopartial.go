package people

// One address can have entries in several tables, such as a mailbox, an alias and an access rule. An undo keeps the entries that have
// changed since, so it may revert only some of them. This file refuses that:
//
//	undone change       later change           what a plain undo would do
//	Rita becomes Rosa   Rosa goes on holiday   rosa@ loses its mailbox, but keeps a forward whose copy bounces
//	Rita becomes Rosa   Rosa departs           rita@ gets its mailbox back, but its mail still goes to the successor
//
// Invariant: an undo that creates or ends an address, or restores its temporary forward, gives all entries of the address the values that
// they had before the change. If the change has replaced one entry of an address with another, the same holds for its permanent values.

import (
	"bytes"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// refusePartialRestore returns an error if the undo would restore an address only in part. createdOrEnded are the addresses that the change
// to undo has created or ended.
func (c undoCheck) refusePartialRestore(createdOrEnded []string) error {
	for _, address := range distinct(createdOrEnded, c.addressesWithRestoredForward()) {
		if c.changesEntryAbout(address) && !c.restoresOwnEntries(address) {
			return errPartialRestore(address)
		}
	}
	for _, address := range c.addressesWithReplacedEntry() {
		if !c.changesEntryAbout(address) {
			continue
		}
		if newName, hasEnded := c.findEndedNewName(address, createdOrEnded); hasEnded {
			return errPartialRestore(newName)
		}
		if !c.restoresLayer(address, permanentLayer) {
			return errPartialRestore(address)
		}
	}
	return nil
}

func errPartialRestore(address string) error {
	return api.ReasonUndoOvertaken.Errorf("the address %s has been changed since, so its mail would not go where it went before", address)
}

// addressesWithReplacedEntry returns the addresses for which the change to undo has deleted an entry in one table, and written one in
// another. An old name is such an address: it stays live, but as an alias instead of a mailbox.
func (c undoCheck) addressesWithReplacedEntry() []string {
	var addresses []string
	for _, key := range distinct(c.Keys) {
		var hasLostEntry, hasGainedValue bool
		for _, table := range c.tablesOfAddresses() {
			stored := c.itemNow(api.Place{Table: table, Key: key})
			before := c.BeforeChange.permanent(table, key, stored)
			after := c.AfterChange.permanent(table, key, stored)
			hasLostEntry = hasLostEntry || before != nil && after == nil
			hasGainedValue = hasGainedValue || after != nil && !bytes.Equal(before, after)
		}
		if isUserAddress(key) && hasLostEntry && hasGainedValue {
			addresses = append(addresses, key)
		}
	}
	return addresses
}

// findEndedNewName returns an address that the change to undo has created as the recipient of an old name, and that has ended since. The
// person's lists and aliases have ended with it, so the old name would come back without them.
func (c undoCheck) findEndedNewName(oldName string, createdOrEnded []string) (newName string, found bool) {
	for _, table := range c.ListTables {
		alias := c.AfterChange(table, oldName, c.itemNow(api.Place{Table: table, Key: oldName}))
		for _, recipient := range recipientsOf(alias.Permanent) {
			if slices.Contains(createdOrEnded, recipient) && c.wasLiveIn(c.AfterChange, recipient) && !c.isLiveNow(recipient) {
				return recipient, true
			}
		}
	}
	return "", false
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
	return c.restoresLayer(address, permanentLayer) && c.restoresLayer(address, temporaryLayer)
}

// restoresLayer is restoresOwnEntries for only the permanent or only the temporary values.
func (c undoCheck) restoresLayer(address string, layerOf func(dict.Item) dict.Layer) bool {
	for _, table := range c.tablesOfAddresses() {
		at := api.Place{Table: table, Key: address}
		if !bytes.Equal(layerOf(c.itemBeforeChange(at)).Value, layerOf(c.itemAfterUndo(at)).Value) {
			return false
		}
	}
	return true
}

func permanentLayer(item dict.Item) dict.Layer { return item.Permanent }
func temporaryLayer(item dict.Item) dict.Layer { return item.Temporary }

// tablesOfAddresses returns the tables in which an address can have an entry of its own.
func (d *Directory) tablesOfAddresses() []string {
	return distinct(d.AllTables(), d.ListTables, d.rejectionTables())
}
