package filemerge

// Some versions are accidents, and a merge would spread them to all relays. This file recognizes three kinds, which are held:
//
//   - The version has lost more than half of its keys. A package has installed its default file, or a job has failed.
//   - The indexed file has lost keys that the text still has. postmap(1) was killed, or has run out of disk space.
//   - The file has returned to an earlier version, but only on this relay. The relay was restored from a backup.
//
// One lost key is always an ordinary edit, even in a file of one line. A key that the table no longer has does not count as lost. So an
// operator forces a large deletion on one relay, and the other relays then have nothing to hold.

import (
	"maps"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/api"
)

// A loss is what a version would delete from the table.
type loss struct {
	count    int
	baseSize int      // the number of keys or rules in the base
	keys     []string // empty for a pattern table, whose text is the version
}

func lossOfKeys(in Input, edits []edit) loss {
	var keys []string
	for _, e := range edits {
		if !e.after.Exists {
			keys = append(keys, e.key)
		}
	}
	return loss{count: len(keys), baseSize: in.Base.Len(), keys: keys}
}

// lossOfRules counts only the net loss, because a corrected pattern deletes one rule and adds another.
func lossOfRules(baseSize int, edits []edit) loss {
	count := 0
	for _, e := range edits {
		switch {
		case !e.after.Exists:
			count++
		case !e.before.Exists:
			count--
		}
	}
	return loss{count: count, baseSize: baseSize}
}

// Evidence has the facts about a version that its merge does not show.
type Evidence struct {
	// ReadText returns the entries of the text, or nil if there is none or it cannot be read. It is called at most once.
	ReadText func() *packed.Table

	// AwaitedRelays is the result of the function of that name.
	AwaitedRelays []string
}

// Hold returns the reason for which the result must not be written, or "" if there is none.
func (r Result) Hold(evidence Evidence) api.HoldReason {
	switch {
	case len(r.Unordered) > 0:
		return api.HeldUnordered
	case r.LosesMost():
		return api.HeldLostMost
	case len(r.loss.keys) >= 2 && !lacksAll(evidence.ReadText(), r.loss.keys):
		return api.HeldTextHasKeys
	case len(evidence.AwaitedRelays) > 0:
		return api.HeldRevert
	default:
		return ""
	}
}

// LosesSeveral reports whether the version has lost two or more keys.
func (r Result) LosesSeveral() bool {
	return r.loss.count >= 2
}

// LosesMost reports whether the version has lost two or more keys, and more than half of the base.
func (r Result) LosesMost() bool {
	return r.LosesSeveral() && 2*r.loss.count > r.loss.baseSize
}

// lacksAll reports whether a text is known, and has none of some keys.
func lacksAll(text *packed.Table, keys []string) bool {
	if text == nil {
		return false
	}
	return !slices.ContainsFunc(keys, func(key string) bool { return ValueOf(text, key).Exists })
}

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

// AwaitedRelays returns the sorted names of the relays that keep a revert from being merged: they have had both versions, and have not
// returned to the earlier one. own has the bases of this relay, and others the trails of the running relays, by name.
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
