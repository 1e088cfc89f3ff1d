package filemerge

// Some changes of a file are accidents, and a merge would spread them to all relays. Such a version of the file is held: nothing of it is
// written until the operator decides. This file has four reasons for that:
//
//   - HeldUnordered: The file's new rules and those of the table overlap, and their order is in doubt.
//   - HeldLostMost: More than half of the keys are gone, as after a package has installed its default file.
//   - HeldTextHasKeys: virtual.db has lost keys that the text file still has, as after postmap(1) was killed.
//   - HeldRevert: The file has returned to an earlier version on this relay alone, as after a restore from a backup.
//
// One lost key is always an ordinary edit.

import (
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/api"
)

// A loss is what a version would delete from the table.
type loss struct {
	count    int
	baseSize int      // the number of keys or rules in the base
	keys     []string // empty for a pattern table, which has no indexed file to compare with its text
}

// lossOfKeys counts the deletions among some edits. editsOf omits those that the table has already, so a large deletion that was forced
// on one relay passes on the others.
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

// Evidence has the facts that Hold needs besides the Result.
type Evidence struct {
	// ReadText returns the entries of the text file, or nil if it is missing or unreadable. It is called at most once.
	ReadText func() *packed.Table

	// AwaitedRelays names the relays that still have the newer file, if this version is a revert; see trail.go.
	AwaitedRelays []string
}

// Hold returns the reason for which the result must not be written, or "" if there is none.
func (r Result) Hold(evidence Evidence) api.HoldReason {
	switch {
	case len(r.Unordered) > 0:
		return api.HeldUnordered
	case r.LosesMost():
		return api.HeldLostMost
	case len(r.loss.keys) >= 2 && mayStillHaveAny(evidence.ReadText(), r.loss.keys):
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

// mayStillHaveAny reports whether the text file has one of the lost keys, or could not be read.
func mayStillHaveAny(text *packed.Table, lostKeys []string) bool {
	if text == nil {
		return true
	}
	return slices.ContainsFunc(lostKeys, func(key string) bool { return ValueOf(text, key).Exists })
}
