package copyfill

// A database that comes back empty must not wipe its fallback copies. So this file tells the caller of Update what the edits do to the
// answers, and the caller refuses an update that loses too many.
//
// An answer is positive if the server has found its probe. The functions here must run while the edits have only answers, and not yet the
// copy's other entries.

import "postraft/dict/fallback/copytable"

// describeChanges sets the fields from Added to JoinedRows. unasked are the pending probes that the budget has not reached.
func (u *update) describeChanges(result *Result, unasked []copytable.Probe) {
	for key, value := range u.entries.edits {
		wasPositive := copytable.IsPositive(u.entries.getStored(key))
		switch {
		case wasPositive && copytable.IsPositive(value):
			result.Changed = append(result.Changed, key)
		case copytable.IsPositive(value):
			result.Added = append(result.Added, key)
		case wasPositive && !u.isMerelyNeedless(key) && !u.isRemovedAsPrivate(key):
			result.Removed = append(result.Removed, key)
		}
	}

	result.JoinedRows = u.joinedRows()
	result.Found = u.entries.found
	if !result.StartsAfresh {
		result.Lost = len(result.Removed) + u.expectedLoss(unasked)
		return
	}

	// A new query may well find fewer keys. But if it finds none, the database is probably empty. Secrets must be dropped regardless.
	findsNothing := len(result.Added) == 0 && len(unasked) == 0
	if findsNothing && !result.HasSecretValues {
		result.Lost = result.Found
	}
}

// isRemovedAsPrivate reports whether an entry was deleted without a lookup, because its key may be private (privatesample.go).
func (u *update) isRemovedAsPrivate(key string) bool {
	return u.mayBePrivate(key) && !u.isListed(copytable.Probe{Key: key})
}

func (u *update) joinedRows() int {
	uses := u.job.Query.Plan.Uses
	largest := 0
	for _, use := range uses {
		if rows := u.job.Tables[use.Table]; rows != nil && len(uses) > 1 {
			largest = max(largest, rows.Len())
		}
	}
	return largest
}

// isMerelyNeedless reports whether an entry was deleted although the server still finds it. A copy with a doubt has no templates, and
// stores single keys instead. So one kind of entry gives way to the other when a doubt begins or ends.
func (u *update) isMerelyNeedless(key string) bool {
	if u.hasDoubt() {
		return copytable.HasMarker(key)
	}
	template := u.rule.ProbeFor(key, u.words).Key
	implied := copytable.Decode(u.entries.answer(template))
	implied.Value = copytable.Split(key, u.rule.Delimiters).Fill(implied.Value)
	return implied.Agrees(copytable.Decode(u.entries.getStored(key)))
}

// expectedLoss estimates how many of the unasked probes are no longer found. If 9 of 10 that had been found are gone, then so are about
// nine tenths of the rest, because the pending probes are asked in random order.
func (u *update) expectedLoss(unasked []copytable.Probe) int {
	wasFound := func(probe copytable.Probe) bool { return copytable.IsPositive(u.entries.getStored(probe.Key)) }
	var sample, lost, remaining int
	for _, probe := range u.pending[:len(u.pending)-len(unasked)] {
		if !wasFound(probe) {
			continue
		}
		sample++
		if !copytable.IsPositive(u.entries.get(probe.Key)) {
			lost++
		}
	}
	for _, probe := range unasked {
		if wasFound(probe) {
			remaining++
		}
	}
	return remaining * lost / max(sample, 1)
}
