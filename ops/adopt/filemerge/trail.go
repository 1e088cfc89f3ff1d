package filemerge

// A file that returns to an earlier version is either a rollback on all relays, or one relay that was restored from a backup. The relays
// tell the two apart by comparing the versions that their files have had. Suppose that this relay has gone from A to B, and back to A:
//
//	trail of mx2   meaning
//	A B            mx2 still has B, so this relay waits
//	B A            mx2 has returned too, so A is merged
//	A              mx2 has never had B, so A is merged

import (
	"maps"
	"slices"
)

// A Trail lists the last versions that the file of one relay has had, oldest first. Each appears once, as the start of its digest. For
// example, the trail "A B" becomes "B A" when the file is reverted.
type Trail []string

const (
	maxTrailLength    = 24
	trailDigestLength = 12 // Every node stores the trails of all files of all relays.
)

// With returns a copy of the trail that ends with a version.
func (t Trail) With(digest string) Trail {
	next := slices.Clone(t)
	if position := t.index(digest); position >= 0 {
		next = slices.Delete(next, position, position+1)
	}
	next = append(next, shorten(digest))
	return next[max(0, len(next)-maxTrailLength):]
}

// index returns the position of a version, or -1.
func (t Trail) index(digest string) int {
	return slices.Index(t, shorten(digest))
}

func shorten(digest string) string {
	return digest[:min(len(digest), trailDigestLength)]
}

// AwaitedRelays returns the sorted names of the relays that have had both versions, and have not returned to the earlier one. base and
// version are digests. own lists the versions that this relay has merged, and others has the trail of each other running relay.
func AwaitedRelays(base, version string, own Trail, others map[string]Trail) []string {
	if own.index(version) < 0 {
		return nil // The version is new on this relay, even if another one has tried it before.
	}
	var awaited []string
	for _, name := range slices.Sorted(maps.Keys(others)) {
		earlier := others[name].index(version)
		if earlier >= 0 && earlier < others[name].index(base) {
			awaited = append(awaited, name)
		}
	}
	return awaited
}
