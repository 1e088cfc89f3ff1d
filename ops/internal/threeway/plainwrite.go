package threeway

// The undo of a restore must not revert a later write. For example, if an operator has deleted a key since the restore, both its permanent
// and its temporary value must stay deleted. A fail2ban unban, in contrast, says nothing about the permanent value.
//
// A "plain write" sets both values: it is a delete, or a put without an expiry. The history does not store which command was run, so this
// file infers the command from its effect:
//
//	before               after        taken for
//	ann                  a ban        a ban, or a put with an expiry
//	only a ban           no value     an unban
//	ann, and a ban       ann          an unban, or "delete --temporary"
//	ann, bob             ann, eve     "replace bob eve"
//	ann                  ann, eve     "put --member eve"
//	ann, bob             ann          "delete --member bob"
//	anything else                     a plain write
//
// In doubt, a change is not a plain write. The undo of a restore then brings a value back instead of losing it.

import (
	"postraft/dict"
	"postraft/fsm"
)

// isPlainWrite reports whether the change is a put without an expiry, or a delete.
func (c keyChange) isPlainWrite() bool {
	isCommand := c.record.Way == fsm.WayCommand || c.record.Way == fsm.WayProxywrite
	if !isCommand || c.after.IsTemporary() || c.deletesBannedKey() {
		return false
	}
	// A record with Together == 0 comes from an unconditional put or delete. The other commands in the table above always set the field,
	// which counts the tables that a command has changed atomically.
	isUnconditional := c.record.Together == 0
	if isUnconditional {
		return true
	}
	return !c.onlyEndsTemporary() && !c.editsMembers()
}

// onlyEndsTemporary reports whether the change has removed the temporary value, and has left the permanent value as it was.
func (c keyChange) onlyEndsTemporary() bool {
	return c.before.IsTemporary() && !c.after.IsTemporary() && samePermanent(c.before, c.after)
}

// deletesBannedKey reports whether the change has deleted a key that had nothing but the bans of fail2ban jails.
func (c keyChange) deletesBannedKey() bool {
	if !c.onlyEndsTemporary() || c.after.Permanent.Value != nil {
		return false
	}
	endsManualValue := c.alteredValues().temporary.HasManual()
	return !endsManualValue
}

// editsMembers reports whether an alias has only gained recipients, has only lost some, or has exchanged one for another. Gaining the
// first recipient is a put, and losing the last one is a delete.
func (c keyChange) editsMembers() bool {
	before := c.before.Permanent
	after := c.after.Permanent
	isAlias := !c.isNetwork && !dict.IsActionOrTransport(string(before.Value))
	isCreatedOrDeleted := before.Value == nil || after.Value == nil
	if !isAlias || isCreatedOrDeleted || before.Note != after.Note {
		return false
	}
	oldRecipients := dict.BareRecipients(string(before.Value))
	newRecipients := dict.BareRecipients(string(after.Value))
	lost := countOnlyInFirst(oldRecipients, newRecipients)
	gained := countOnlyInFirst(newRecipients, oldRecipients)
	onlyGains := gained > 0 && lost == 0
	onlyLoses := lost > 0 && gained == 0
	exchangesOne := lost == 1 && gained == 1
	return onlyGains || onlyLoses || exchangesOne
}

// countOnlyInFirst returns how many distinct addresses are in the first list but not in the second.
func countOnlyInFirst(first, second []string) int {
	remaining := map[string]bool{}
	for _, address := range first {
		remaining[address] = true
	}
	for _, address := range second {
		delete(remaining, address)
	}
	return len(remaining)
}
