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
