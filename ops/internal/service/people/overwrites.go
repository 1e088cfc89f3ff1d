package people

import (
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// This file finds the surprises that the changed entries show by themselves. They need no trace, so they are also found if no relay has
// Postfix, or if a table cannot be read. For example, a holiday forward for ann@ overwrites the one that a colleague has entered.
//
// An entry has a permanent value, and may have a temporary one that overrides it until it expires.

// surprisesOfEntries returns those of all changed entries. traced has the surprises that the traces have found.
func (r *cautionReview) surprisesOfEntries(traced []Surprise) []Surprise {
	if r.intent.Undo != NoUndo {
		return nil
	}
	isReported := map[string]bool{}
	for _, surprise := range traced {
		isReported[surprise.Effect.Address] = isReported[surprise.Effect.Address] || surprise.Caution == EndsAddress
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
	isForwardOverAlias := len(r.intent.StandIns) > 0 && !stored.IsTemporary()
	return slices.Contains(r.intent.Added, at) && stored.Current().Value != nil && !isForwardOverAlias
}

// deletesUnnamedAlias reports whether the removal of a recipient takes along an alias that no mailbox replaces.
func (r *cautionReview) deletesUnnamedAlias(at api.Place, stored dict.Item) bool {
	if len(r.intent.Leaving) == 0 || stored.Permanent.Value == nil || r.after[at].Permanent.Value != nil {
		return false
	}
	address := r.addressOf(at)
	if r.isNamed(address) {
		return false
	}
	// An address that is not diverted is a colleague's, who gets their own mail again.
	hop := r.hop(r.after.Permanent, address)
	isColleague := len(r.intent.Diverted) > 0 && !slices.Contains(r.intent.Diverted, address) && !isDomainWide(address)
	return !isColleague && !r.isInUse(r.after.Permanent, hop)
}

// revertedOnExpiry returns who gets the mail again, and who loses it again, when a temporary alias expires that the change edits.
func (r *cautionReview) revertedOnExpiry(at api.Place, stored dict.Item) api.Shift {
	planned := r.after[at]
	isPlainEdit := len(r.intent.Leaving)+len(r.intent.Diverted) == 0
	endsWithExpiry := stored.Permanent.Value != nil && planned.Permanent.Value == nil
	if !isPlainEdit || !stored.IsTemporary() || !planned.IsTemporary() || endsWithExpiry {
		return api.Shift{}
	}
	edit := shiftBetween(distinct(recipientsOf(stored.Temporary)), distinct(recipientsOf(planned.Temporary)))
	afterwards := recipientsOf(planned.Permanent)
	var reverted api.Shift
	if afterwards != nil {
		reverted.Loses = without(edit.Gains, distinct(afterwards))
	} else {
		// The temporary value may cover an alias in a later table, or else a mailbox.
		hop := r.hop(r.after.Permanent, r.addressOf(at))
		afterwards = hop.Next
		if hop.Key == "" {
			afterwards = []string{hop.Address}
		}
	}
	reverted.Gains = slices.DeleteFunc(edit.Loses, func(recipient string) bool { return !slices.Contains(afterwards, recipient) })
	return reverted
}
