package people

// An address is dead if it is nobody's: its mail bounces, or is only forwarded to a successor for a while. An undo can leave one in an alias,
// by ending an address that an alias has gained since, or by restoring a member who has left since. This file refuses both:
//
//	undone change        later change              what a plain undo would do
//	Rita arrives         Rita joins sales@         sales@ keeps an address that no longer exists
//	Rita leaves sales@   Rita leaves the company   her successor gains sales@
//
// An alias may spell Rita as rita, or as rita+news@example.com. So addresses are matched by the stem that all spellings share: "rita".
//
// Invariant: the undo is not blamed for a dead recipient that the alias has now, or has had before the change.

import (
	"slices"

	"postraft/ops/api"
)

// refuseDeadRecipient returns an error if the undo would leave an alias with a dead recipient. createdOrEnded are the addresses that the
// change to undo has created or ended.
func (c undoCheck) refuseDeadRecipient(createdOrEnded []string) error {
	for _, alias := range c.aliasesToCheck(createdOrEnded) {
		if recipient, found := c.findNewDeadRecipient(alias); found {
			return api.ReasonUndoOvertaken.Errorf("because of a later change, %s would lead to %s, which would not be in use", alias.Key, recipient)
		}
	}
	return nil
}

// aliasesToCheck returns the aliases that the undo writes, and those that may contain any spelling of some addresses.
func (c undoCheck) aliasesToCheck(addresses []string) []api.Place {
	places := c.revertedAliases()
	for _, entry := range c.mentioningAny(c.stemsOf(addresses)) {
		isAlias := slices.Contains(c.ListTables, entry.Table)
		if isAlias && !slices.Contains(places, entry.Place) {
			places = append(places, entry.Place)
		}
	}
	return places
}

// findNewDeadRecipient returns a dead recipient that an alias would have because of the undo.
func (c undoCheck) findNewDeadRecipient(alias api.Place) (recipient string, found bool) {
	isRecipientNow := setOf(allRecipientsOf(c.itemNow(alias)))
	wasRecipientBefore := setOf(allRecipientsOf(c.itemBeforeChange(alias)))
	isRevertedStem := setOf(c.stemsOf(c.Keys))
	for _, recipient := range distinct(allRecipientsOf(c.itemAfterUndo(alias))) {
		// A list can have thousands of members, so those whom the undo does not concern are not traced.
		isUnaffected := isRecipientNow[recipient] && !isRevertedStem[c.stemOf(recipient)]
		if isUnaffected || !isUserAddress(recipient) || c.isLiveAfterUndo(recipient) {
			continue
		}
		isDeadRecipientNow := isRecipientNow[recipient] && !c.isLiveNow(recipient)
		wasDeadRecipientBefore := wasRecipientBefore[recipient] && !c.wasLiveIn(c.BeforeChange, recipient)
		if !isDeadRecipientNow && !wasDeadRecipientBefore {
			return recipient, true
		}
	}
	return "", false
}
