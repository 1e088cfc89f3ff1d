package people

// This file recognizes a change of name in the history. When Carol becomes Cleo, the change has entries like these:
//
//	virtual    carol@   no entry      -> cleo@        the old address becomes an alias of the new one
//	mailboxes  carol@   OK            -> no entry     the mailbox moves
//	mailboxes  cleo@    no entry      -> OK
//	virtual    sales@   ann@, carol@  -> ann@, cleo@  her lists follow
//
// If the mailbox could not move, the new address has only become an alias of the old one. That looks like any other new alias, and is
// not recognized.

import "slices"

// maxRenameCandidates limits the work for a large change. Each candidate takes a few passes over all entries.
const maxRenameCandidates = 200

// A PastRename is what the history shows of a change of name.
type PastRename struct {
	OldAddress string
	NewAddress string
}

// Rename returns the change of name that the change shows, or nil.
func (c PastChange) Rename() *PastRename {
	if len(c.Entries) < 2 {
		return nil
	}
	// The person's other aliases now lead to the new address too, so there may be several candidates.
	var candidates []PastRename
	for _, entry := range c.Entries {
		if !entry.isAlias() || entry.After.IsTemporary() || !isUserAddress(entry.Key) {
			continue
		}
		recipients := recipientsOf(entry.After.Permanent)
		if len(recipients) == 1 && isUserAddress(recipients[0]) && recipients[0] != entry.Key {
			candidates = append(candidates, PastRename{OldAddress: entry.Key, NewAddress: recipients[0]})
		}
	}
	for _, candidate := range candidates[:min(len(candidates), maxRenameCandidates)] {
		if c.concernsOnly([]string{candidate.OldAddress, candidate.NewAddress}) && c.shows(candidate) {
			return &candidate
		}
	}
	return nil
}

// shows reports whether the new address has taken the place of the old one.
func (c PastChange) shows(rename PastRename) bool {
	if c.hasEntry(rename.OldAddress, ChangedEntry.deletesMailbox) {
		// Without a new mailbox, the mail goes to a colleague.
		return c.hasEntry(rename.NewAddress, ChangedEntry.addsMailbox)
	}
	if c.hasEntry(rename.OldAddress, func(old ChangedEntry) bool { return old.isAlias() && old.Before.Current().Value != nil }) {
		return c.hasEntry(rename.OldAddress, func(old ChangedEntry) bool { return c.movesAlias(rename, old) })
	}
	// The mailbox needs no entry, or has it elsewhere, so only the lists show the change.
	return slices.ContainsFunc(c.Entries, func(list ChangedEntry) bool {
		before := allRecipientsOf(list.Before)
		if !list.isAlias() || !slices.Contains(before, rename.OldAddress) || slices.Contains(before, rename.NewAddress) {
			return false
		}
		after := allRecipientsOf(list.After)
		return slices.Contains(after, rename.NewAddress) && !slices.Contains(after, rename.OldAddress)
	})
}

// movesAlias reports whether the new address has got the recipients that the alias of the old one has had.
func (c PastChange) movesAlias(rename PastRename, old ChangedEntry) bool {
	// An alias may name its own mailbox, which has been renamed too.
	isSame := func(before, after string) bool {
		return before == after || baseUser(before) == baseUser(rename.OldAddress) && baseUser(after) == baseUser(rename.NewAddress)
	}
	return old.isAlias() && c.hasEntry(rename.NewAddress, func(moved ChangedEntry) bool {
		return moved.isAlias() && slices.EqualFunc(allRecipientsOf(old.Before), allRecipientsOf(moved.After), isSame)
	})
}
