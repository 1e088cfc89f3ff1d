package threeway

import (
	"postraft/dict"
	"postraft/fsm"
)

// This file works out what one change in the history of a table has written to one key, so that an undo does not overwrite it.
//
// A command can write a value without changing it. For example, whoever deletes an alias also wants it to have no holiday forward, even
// if it had none. An undo that brought an older forward back would revive the deleted address.

// A changeKind says what has caused a change.
type changeKind int

const (
	singleKeyChange changeKind = iota // a command that names the key, such as put, delete or ban
	dropChange                        // a command that has deleted the whole table
	bulkChange                        // an import, or anything else that loads many keys
	undoChange                        // the undo of an earlier change
	restoreChange                     // a restore of the table to an earlier state
	expiryChange                      // the automatic removal of a value that is too old, or exceeds the table's size limit
)

// A keyChange is what one record of the history has done to one key.
type keyChange struct {
	kind   changeKind
	before dict.Item // all values of the key before the change
	after  dict.Item

	record   *fsm.Record
	position int // of the record in the history
}

func newKeyChange(record *fsm.Record, position int, before, after dict.Item) keyChange {
	return keyChange{kind: kindOf(record), before: before, after: after, record: record, position: position}
}

func kindOf(record *fsm.Record) changeKind {
	switch record.Way {
	case fsm.WayCommand, fsm.WayProxywrite: // The second is a command of Postfix's postmap(1).
		if record.Dropped {
			return dropChange
		}
		return singleKeyChange
	case fsm.WayUndo:
		return undoChange
	case fsm.WayRestore, fsm.WaySnapshot:
		return restoreChange
	case fsm.WayExpiry, fsm.WayLimit:
		return expiryChange
	default:
		return bulkChange
	}
}

func (c keyChange) changedValues() valueSet {
	return differingValues(c.before, c.after, c.record.Time)
}

// writtenValues returns the values that the author of the change meant to set. They include all changed values.
func (c keyChange) writtenValues() valueSet {
	isCommand := c.kind == singleKeyChange || c.kind == dropChange
	switch {
	case !isCommand:
		return c.changedValues() // An import says nothing about the values that it leaves alone.
	case c.after.IsTemporary(), c.isRemovalOfTemporaryValue():
		return c.changedValues() // Setting or lifting a ban says nothing about the permanent value.
	default:
		return allValues() // A plain put or delete replaces everything that the key has.
	}
}

// isRemovalOfTemporaryValue tells "unban" and "delete --temporary" from a plain put or delete, which remove temporary values too. The
// history does not store the name of a command, so this is inferred from its effect.
func (c keyChange) isRemovalOfTemporaryValue() bool {
	if !c.before.IsTemporary() || c.after.IsTemporary() || !samePermanent(c.before, c.after) {
		return false
	}
	// The two commands read the key before they write it, so they run as transactions. Only a transaction sets Together.
	isTransaction := c.record.Together > 0

	// A plain delete of a key that has nothing but bans is the usual way to lift them.
	wasSetByPerson := c.changedValues().temporary.HasManual()
	hadOnlyBans := c.before.Permanent.Value == nil && !wasSetByPerson
	return isTransaction || hadOnlyBans
}

// resultsIn reports whether the change leaves the key with exactly the values of item.
func (c keyChange) resultsIn(item dict.Item) bool {
	return differingValues(item, c.after, c.record.Time).isEmpty()
}

// reverses reports whether c has changed back every value that an earlier change has changed. The other values of the key do not matter.
func (c keyChange) reverses(earlier keyChange) bool {
	now := c.record.Time // A value that has expired by then cannot be changed back, and is ignored.
	toChangeBack := differingValues(earlier.before, earlier.after, now)
	changed := c.changedValues()
	if toChangeBack.isEmpty() {
		return changed.isEmpty() // For example, the earlier change has only moved a rule, and c has moved it back.
	}
	stillDifferent := differingValues(earlier.before, c.after, now)
	return changed.containsAll(toChangeBack) && !changed.overlaps(stillDifferent)
}
