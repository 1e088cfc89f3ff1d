package threeway

// This file guesses which command has changed a key, because the history stores only the effect. The undo of a restore needs to know that.
// For example, a deleted alias must not get its old holiday forward back, whereas an alias that has merely gained a member should.
//
// If two commands leave the same record, the guess is the one that writes less. The undo then brings an old value back instead of losing it.

import (
	"postraft/dict"
	"postraft/fsm"
)

// A commandKind is the kind of command that has probably made a change.
type commandKind int

const (
	plainWrite     commandKind = iota // a delete, or a put without an expiry
	bulkChange                        // an import, a restore or an undo
	temporaryWrite                    // a put with an expiry, or a ban by fail2ban
	temporaryEnd                      // "delete --temporary", or an unban
	memberEdit                        // "replace", or a put or a delete with --member
)

// guessCommand returns the kind of command that has made the change.
//
// The order of the cases matters. An unban is unconditional like a delete, so it is recognized first. The last three cases tell apart the
// commands that read the key before they write it.
func (c keyChange) guessCommand() commandKind {
	switch {
	case !c.isFromEntryCommand():
		return bulkChange
	case c.after.IsTemporary():
		return temporaryWrite
	case c.deletesBannedKey():
		return temporaryEnd
	case c.isUnconditional():
		return plainWrite
	case c.onlyEndsTemporary():
		return temporaryEnd
	case c.editsMembers():
		return memberEdit
	default:
		return plainWrite
	}
}

// isFromEntryCommand reports whether the change comes from a command for single entries, or from postmap(1).
func (c keyChange) isFromEntryCommand() bool {
	return c.record.Way == fsm.WayCommand || c.record.Way == fsm.WayProxywrite
}

// isUnconditional reports whether the command has written the key without reading it first, which only a put or a delete does. A command
// that reads first is committed as a transaction, and only a transaction stores its number of tables in the record.
func (c keyChange) isUnconditional() bool {
	tablesInTransaction := c.record.Together
	return tablesInTransaction == 0
}

// onlyEndsTemporary reports whether the change has removed the temporary value, and has left the permanent value as it was.
func (c keyChange) onlyEndsTemporary() bool {
	return c.before.IsTemporary() && !c.after.IsTemporary() && samePermanent(c.before, c.after)
}

// deletesBannedKey reports whether the change has deleted a key that had nothing but bans. An unban leaves the same record.
func (c keyChange) deletesBannedKey() bool {
	if !c.onlyEndsTemporary() || c.after.Permanent.Value != nil {
		return false
	}
	endsPutWithExpiry := c.alteredValues().temporary.HasManual()
	return !endsPutWithExpiry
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
