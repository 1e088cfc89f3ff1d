package people

import (
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// Most surprises are found by tracing mail before and after a change. This file finds those that the changed entries show by themselves,
// so they are also found if no relay has Postfix, or if a table cannot be read. For example, a holiday forward for ann@ overwrites the one
// that a colleague has entered.

// surprisesOfEntries returns those of all changed entries. traced has the surprises that the traces have found.
func (r *cautionReview) surprisesOfEntries(traced []Surprise) []Surprise {
	if r.intent.Undo != NoUndo {
		return nil
	}
	isReported := map[string]bool{}
	for _, surprise := range traced {
		// Under a catch-all, the end of an alias shows as somebody who gains its mail.
		if surprise.Caution == EndsAddress || surprise.Caution == api.SharesMail {
			isReported[surprise.Effect.Address] = true
		}
	}
	var found []Surprise
	for _, at := range r.changedPlaces() {
		stored := r.Item(at.Table, []byte(at.Key))
		if r.overwrites(at, stored) {
			found = append(found, Surprise{
				Caution: Overwrites,
				Effect:  api.Effect{Address: at.Key},
				Detail:  string(stored.Current().Value),
				Expires: stored.Expires,
			})
		}
		if !slices.Contains(r.ListTables, at.Table) {
			continue
		}
		if address := r.addressOf(at); !isReported[address] && r.deletesUnnamedAlias(at, stored) {
			found = append(found, surpriseAbout(EndsAddress, address))
		}
		if reverted := r.revertedOnExpiry(at, stored); len(reverted.Gains)+len(reverted.Loses) > 0 {
			found = append(found, Surprise{Caution: RevertsOnExpiry, Effect: api.Effect{Address: at.Key, AfterExpiry: &reverted}})
		}
	}
	return found
}

// overwrites reports whether an entry that is meant to be new replaces a value. A forward is meant to cover a permanent alias for a while.
func (r *cautionReview) overwrites(at api.Place, stored dict.Item) bool {
	isForward := len(r.intent.StandIns) > 0 // The stand-ins get the mail of somebody who is away.
	isForwardOverAlias := isForward && !stored.IsTemporary()
	return slices.Contains(r.intent.Added, at) && stored.Current().Value != nil && !isForwardOverAlias
}

// deletesUnnamedAlias reports whether the removal of a recipient takes along an alias that no mailbox replaces.
func (r *cautionReview) deletesUnnamedAlias(at api.Place, stored dict.Item) bool {
	if len(r.intent.Leaving) == 0 || stored.Permanent.Value == nil || r.after[at].Permanent.Value != nil {
		return false
	}
	address := r.addressOf(at)
	if r.isTargeted(address) {
		return false
	}
	if isRoot(address) {
		return true // Its mailbox is no replacement.
	}
	// A departure lists in Diverted the addresses whose mail has ended up with the person. Any other alias that names them is the forward
	// of a colleague, such as "ann@ tom@" during Ann's holiday. Without it, she simply gets her own mail again.
	isDeparture := len(r.intent.Diverted) > 0
	if isDeparture && !r.isDiverted[address] && !isDomainWide(address) {
		return false
	}
	return !r.isInUse(r.after.Permanent, r.hop(r.after.Permanent, address))
}

// The edit of a temporary alias changes only the temporary value, so its effect ends with that, which the user may not expect:
//
//	permanent   team@ -> ann, bob
//	temporary   team@ -> ann, bob, intern
//	the edit    removes bob, and adds cy
//	on expiry   bob gains the mail again, and cy loses it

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
