package filemerge

// A file that returns to an earlier version is either a rollback on all relays, or one relay that was restored from a backup. The relays
// tell the two apart by comparing the versions that their files have had. Suppose that this relay has gone from A to B, and back to A:
//
//	trail of mx2   meaning
//	A B            mx2 still has B, so this relay waits
//	B              the same, although no copy of A has ever reached mx2
//	A B A          mx2 has returned too, so A is merged
//	A              mx2 has never had B, so A is merged
//
// There is one exception. If this relay's trail is B A B, then A was a trial that has been taken back, and is now made again. A relay with
// the trail B has only missed that trial, and is not awaited.

import (
	"maps"
	"slices"
)

// A Trail lists the last versions that the file of one relay has had, oldest first. Each is the start of a digest.
type Trail []string

const (
	maxTrailLength    = 24
	trailDigestLength = 12 // Every node stores the trails of all files of all relays.
)

// With returns a copy of the trail that ends with a version.
func (t Trail) With(digest string) Trail {
	next := slices.Clone(t)
	next = append(next, shorten(digest))
	next = slices.Compact(next)
	return next[max(0, len(next)-maxTrailLength):]
}

// lastIndex returns the last position of a version, or -1.
func (t Trail) lastIndex(digest string) int {
	for i, version := range slices.Backward(t) {
		if version == shorten(digest) {
			return i
		}
	}
	return -1
}

func (t Trail) contains(digest string) bool {
	return slices.Contains(t, shorten(digest))
}

// hasReturnedTo reports whether the file has had a version more than once.
func (t Trail) hasReturnedTo(digest string) bool {
	return slices.Index(t, shorten(digest)) != t.lastIndex(digest)
}

func shorten(digest string) string {
	return digest[:min(len(digest), trailDigestLength)]
}

// AwaitedRelays returns the sorted names of the relays for which a revert must wait. base is the digest of the version that this relay has
// merged last (B above), and version that of its file now (A). own is this relay's trail up to the base, and others has the trail of each
// other running relay.
func AwaitedRelays(base, version string, own Trail, others map[string]Trail) []string {
	if !own.contains(version) {
		return nil // This is no revert, even if another relay has tried the version before.
	}
	var awaited []string
	for _, name := range slices.Sorted(maps.Keys(others)) {
		other := others[name]
		hasNotReturned := other.lastIndex(version) < other.lastIndex(base)
		hasMissedTrial := own.hasReturnedTo(base) && !other.contains(version)
		if hasNotReturned && !hasMissedTrial {
			awaited = append(awaited, name)
		}
	}
	return awaited
}
