package threeway

// This file decides what the undo of a restore does to a key that may have changed since the restore.
//
// A key has a permanent value and a temporary one. The undo gives each value its state from before the restore, unless a later change has
// written that value. Comparing values is not enough to know that. If the restore deletes an alias, and a colleague adds it and then
// deletes it because its owner has left, the key looks untouched. So the caller supplies the history:
//
//	later change                        writes
//	a plain put or delete               both values
//	a put with an expiry                the temporary value
//	a jail's ban or unban               only the hold of that jail; see package hold
//	an import, an apply or a restore    the values that it has changed
//	a replace or "delete --temporary"   the same
//	an undo                             the same, unless it cancels the key's latest write
//	an expiry or an eviction            nothing
//
// Invariant: a value that differs from what the restore has left counts as written, unless it has expired or was evicted. So a gap in the
// history never lets the undo overwrite a visible change.

import (
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/changeset"
	"postraft/ops/internal/hold"
)

// An Outcome is what the undo of a restore does to one key.
type Outcome struct {
	Item dict.Item // after the undo

	// HasLaterPermanent is true if a later change has written the permanent value, so that Item has the current one.
	HasLaterPermanent bool

	// IsKept is true if a value that the restore has changed does not return, because a later change has written it.
	IsKept bool
}

// A change is what one log entry has done to one key.
type change struct {
	record        *fsm.Record
	before, after dict.Item
	isNetwork     bool // the key is one of a cidr table
}

// values names some of the values of a key.
type values struct {
	permanent bool
	holders   hold.Holders // of the temporary value; a person's write replaces the holds of all jails too
}

// undoRestore applies the rule of this file to one key, whose wanted item is that before the restore. The changes are oldest first.
func undoRestore(key Items, changes []change, now time.Time) Outcome {
	before := key.Wanted.At(now)
	after := key.Base.At(now)
	current := key.Current.At(now)
	if len(changes) == 0 && current.Equal(after) {
		return Outcome{Item: before} // This holds for most keys, and spares parsing their holds.
	}

	restored := difference(before, after, now)
	visible := difference(after, current, now)
	if restored.permanent && wasEvicted(after, changes) && current.Permanent.Value == nil {
		visible.permanent = false
	}
	written := writtenValues(after, changes).with(visible)

	item := current
	if !written.holders.HasPerson() {
		item = hold.Merge(before, current, written.holders, now)
	}
	item.Permanent = before.Permanent
	if written.permanent {
		item.Permanent = current.Permanent
	}
	// In a cidr table, a temporary rule must match before the permanent rule that it covers.
	if item.IsTemporary() && item.Temporary.Rank < item.Permanent.Rank {
		item.Temporary.Rank = item.Permanent.Rank + 1
	}
	return Outcome{Item: item, HasLaterPermanent: written.permanent, IsKept: written.overrides(restored)}
}

// writtenValues returns the values that the changes have written since the restore has left the item restored.
func writtenValues(restored dict.Item, changes []change) values {
	var writes []change
	for _, c := range changes {
		switch {
		case c.isExpiry():
		case len(writes) > 0 && c.returnsTo(writes[len(writes)-1].before):
			writes = writes[:len(writes)-1]
		case len(writes) == 0 && c.returnsTo(restored):
			// The undo has cancelled a write that the history has evicted.
		default:
			writes = append(writes, c)
		}
	}
	var written values
	for _, c := range writes {
		written = written.with(c.writes())
	}
	return written
}

// wasEvicted reports whether expire-after or max-entries has removed the permanent value that the restore has left.
func wasEvicted(restored dict.Item, changes []change) bool {
	for _, c := range changes {
		if c.isExpiry() && c.after.Permanent.Value == nil && samePermanent(c.before, restored) {
			return true
		}
	}
	return false
}

func (c change) isExpiry() bool {
	return c.record.Way == fsm.WayExpiry || c.record.Way == fsm.WayLimit
}

// returnsTo reports whether the change is an undo that has given the key an earlier item again.
func (c change) returnsTo(earlier dict.Item) bool {
	return c.record.Way == fsm.WayUndo && difference(earlier, c.after, c.record.Time).isEmpty()
}

// writes returns the values that the change has written.
func (c change) writes() values {
	if c.isPlainWrite() {
		return values{permanent: true, holders: hold.Person()}
	}
	return difference(c.before, c.after, c.record.Time)
}

// isPlainWrite reports whether the change is a put without an expiry, or a delete. The history labels all commands alike, so this follows
// from the effect, and from the form of the record: only a plain write without a condition has no Record.Together. Any other command counts
// as a plain write unless its effect has another explanation, because in doubt the undo should bring a value back rather than lose it.
func (c change) isPlainWrite() bool {
	isCommand := c.record.Way == fsm.WayCommand || c.record.Way == fsm.WayProxywrite
	switch {
	case !isCommand || c.after.IsTemporary() || c.removesOnlyBans():
		return false
	case c.record.Together == 0:
		return true
	default:
		return !c.onlyEndsTemporary() && !c.replacesRecipient()
	}
}

// onlyEndsTemporary reports whether a change that leaves no temporary value has the effect of "delete --temporary" or of an unban.
func (c change) onlyEndsTemporary() bool {
	return c.before.IsTemporary() && samePermanent(c.before, c.after)
}

// removesOnlyBans reports whether the change has deleted a key that was only banned. That counts as an unban.
func (c change) removesOnlyBans() bool {
	return c.onlyEndsTemporary() && c.after.Permanent.Value == nil && !hold.Changed(c.before, c.after, c.record.Time).HasPerson()
}

// replacesRecipient reports whether the change has the effect of "postraft replace": an alias has lost one recipient, and has gained at
// most one. An alias that has lost its last recipient counts as deleted.
func (c change) replacesRecipient() bool {
	before := c.before.Permanent
	after := c.after.Permanent
	if c.isNetwork || after.Value == nil || before.Note != after.Note || dict.IsActionOrTransport(string(before.Value)) {
		return false
	}
	oldRecipients := dict.BareRecipients(string(before.Value))
	newRecipients := dict.BareRecipients(string(after.Value))
	return countMissing(oldRecipients, newRecipients) == 1 && countMissing(newRecipients, oldRecipients) <= 1
}

// countMissing returns how many different addresses of a list another list lacks.
func countMissing(list, other []string) int {
	missing := map[string]bool{}
	for _, address := range list {
		missing[address] = true
	}
	for _, address := range other {
		delete(missing, address)
	}
	return len(missing)
}

// difference returns the values that differ between two items. The place of a network among the rules is no part of its value.
func difference(a, b dict.Item, now time.Time) values {
	return values{permanent: !samePermanent(a, b), holders: hold.Changed(a, b, now)}
}

func samePermanent(a, b dict.Item) bool {
	return changeset.SameValue(a.Permanent.Value, b.Permanent.Value) && a.Permanent.Note == b.Permanent.Note
}

func (v values) isEmpty() bool {
	return !v.permanent && len(v.holders) == 0
}

// with returns the union of two sets of values.
func (v values) with(other values) values {
	return values{permanent: v.permanent || other.permanent, holders: v.holders.With(other.holders)}
}

// overrides reports whether writing these values replaces one of the others.
func (v values) overrides(other values) bool {
	switch {
	case v.permanent && other.permanent:
		return true
	case v.holders.HasPerson():
		return len(other.holders) > 0
	default:
		return v.holders.Overlaps(other.holders)
	}
}
