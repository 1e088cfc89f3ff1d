package people

// The edit of a temporary alias changes only the temporary value, so its effect ends with that, which the user may not expect:
//
//	permanent   team@ -> ann, bob
//	temporary   team@ -> ann, bob, intern
//	the edit    removes bob, and adds cy
//	on expiry   bob gains the mail again, and cy loses it
//
// This file finds the recipients whom the expiry will affect in this way, so that the preview can warn of it.

import (
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// revertedOnExpiry returns who gets the mail again, and who loses it again, when a temporary alias expires that the change edits. stored is
// the entry before the change.
func (r *cautionReview) revertedOnExpiry(at api.Place, stored dict.Item) api.Shift {
	planned := r.after[at]
	isPlainEdit := len(r.intent.Leaving) == 0 && len(r.intent.Diverted) == 0
	deletesPermanentValue := stored.Permanent.Value != nil && planned.Permanent.Value == nil
	if !isPlainEdit || !stored.IsTemporary() || !planned.IsTemporary() || deletesPermanentValue {
		return api.Shift{}
	}
	edit := shiftBetween(distinct(recipientsOf(stored.Temporary)), distinct(recipientsOf(planned.Temporary)))
	added := edit.Gains
	removed := edit.Loses

	permanent := recipientsOf(planned.Permanent)
	if permanent == nil {
		// The whole alias ends, so it is no surprise that those who were added lose its mail.
		return api.Shift{Gains: onlyIn(removed, r.recipientsWithoutEntry(at))}
	}
	return api.Shift{Gains: onlyIn(removed, permanent), Loses: without(added, distinct(permanent))}
}

// recipientsWithoutEntry returns who gets the mail for an alias that has no permanent value: an alias in a later table, or else a mailbox.
func (r *cautionReview) recipientsWithoutEntry(at api.Place) []string {
	hop := r.hop(r.after.Permanent, r.addressOf(at))
	if hop.Key == "" {
		return []string{hop.Address}
	}
	return hop.Next
}

// onlyIn returns those of some addresses that are also in a list.
func onlyIn(addresses, list []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return !slices.Contains(list, address) })
}
