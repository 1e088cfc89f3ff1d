package filemerge

// A file that returns to an earlier version is either a rollback on all relays, or one relay that was restored from a backup. The relays
// tell the two apart by comparing the versions that their files have had. Suppose that this relay has gone from A to B, and back to A:
//
//	trail of mx2   meaning
//	A B            mx2 still has B, so this relay waits
//	B              the same, although no copy of A has ever reached mx2
//	A B A          mx2 has returned too, so A is merged
//	A              mx2 has never had B, so A is merged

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

// hasReturnedTo reports whether the file has had a version more than once.
func (t Trail) hasReturnedTo(digest string) bool {
	return slices.Index(t, shorten(digest)) != t.lastIndex(digest)
}

func shorten(digest string) string {
	return digest[:min(len(digest), trailDigestLength)]
}

// AwaitedRelays returns the sorted names of the relays that have had the base, and have not gone back to the version. Both are digests.
// own lists the versions that this relay has merged, and others has the trail of each other running relay.
func AwaitedRelays(base, version string, own Trail, others map[string]Trail) []string {
	if own.lastIndex(version) < 0 {
		return nil // The version is new on this relay, even if another one has tried it before.
	}
	var awaited []string
	for _, name := range slices.Sorted(maps.Keys(others)) {
		versionAt := others[name].lastIndex(version)
		baseAt := others[name].lastIndex(base)
		if versionAt < 0 && own.hasReturnedTo(base) {
			continue // This relay went from A to B and back, and makes that edit again. A relay that has stayed at A has nothing newer.
		}
		if versionAt < baseAt {
			awaited = append(awaited, name)
		}
	}
	return awaited
}
