// Package threeway compares three versions of a table, as a merge in git does. It is pure: it reads no clock, history or cluster.
//
// The caller wants to turn a base version into a wanted one: that is "our" change. Meanwhile other people have turned the base into
// the current version: that is "their" change. Three features ask how these relate:
//
//	         base                          wanted                   refused if
//	apply    what the last apply has left  the file                 Verdict.Overwrites
//	undo     the result of a change        the table before it      Verdict.Conflicts
//	repair   a file as it was migrated     that file now            never; theirs wins a conflict
//
// The unit of comparison is one value: the permanent or the temporary value of a key (Items), or one rule of a pattern table (Rules).
// So a ban never conflicts with a change of the permanent value underneath it. dict.Item defines the two values, and package hold how
// several bans and a person's forward share the temporary one.
//
// The undo of a restore also keeps a value that others have written without changing it in the end; see restore.go.
package threeway

import (
	"time"

	"postraft/dict"
	"postraft/ops/tables/changeset"
)

// A Verdict says who has changed one value.
type Verdict struct {
	Ours       bool // the wanted version differs from the base
	Theirs     bool // the current version differs from the base
	Overwrites bool // the wanted version lacks some of their change
}

// Conflicts reports whether both sides have changed the value, even if in the same way.
func (v Verdict) Conflicts() bool {
	return v.Ours && v.Theirs
}

// or combines the verdicts on two aspects of one value.
func (v Verdict) or(other Verdict) Verdict {
	return Verdict{
		Ours:       v.Ours || other.Ours,
		Theirs:     v.Theirs || other.Theirs,
		Overwrites: v.Overwrites || other.Overwrites,
	}
}

func compare[T any](base, current, wanted T, equal func(a, b T) bool) Verdict {
	theirs := !equal(base, current)
	return Verdict{
		Ours:       !equal(base, wanted),
		Theirs:     theirs,
		Overwrites: theirs && !equal(current, wanted),
	}
}

// Items are the three versions of one key.
type Items struct {
	Base, Current, Wanted dict.Item
}

// At returns the items without the temporary values that have expired. An expiry is nobody's change.
func (i Items) At(now time.Time) Items {
	return Items{Base: i.Base.At(now), Current: i.Current.At(now), Wanted: i.Wanted.At(now)}
}

// Permanent compares the permanent values. Their notes are compared separately, so a file that has adopted their value may change the note.
func (i Items) Permanent() Verdict {
	value := compare(i.Base.Permanent, i.Current.Permanent, i.Wanted.Permanent, sameValue)
	note := compare(i.Base.Permanent, i.Current.Permanent, i.Wanted.Permanent, sameNote)
	return value.or(note)
}

// Temporary compares the temporary values, with their notes and expiries.
func (i Items) Temporary() Verdict {
	return compare(i.Base, i.Current, i.Wanted, sameTemporary)
}

// Conflicts reports whether both sides have changed the same one of the two values.
func (i Items) Conflicts() bool {
	return i.Permanent().Conflicts() || i.Temporary().Conflicts()
}

// Merged returns the item with the changes of both sides. In a conflict, theirs wins.
func (i Items) Merged() dict.Item {
	merged := i.Wanted
	keepsPermanent := i.Permanent().Theirs
	if keepsPermanent {
		merged.Permanent = i.Current.Permanent
	}
	keepsTemporary := i.Temporary().Theirs
	if keepsTemporary {
		merged.Temporary = i.Current.Temporary
		merged.Expires = i.Current.Expires
	}
	if keepsPermanent != keepsTemporary {
		return withTemporaryFirst(merged) // The two values come from different sides.
	}
	return merged
}

func sameValue(a, b dict.Layer) bool {
	return changeset.SameValue(a.Value, b.Value) && a.Rank == b.Rank
}

func sameNote(a, b dict.Layer) bool {
	return a.Note == b.Note
}

func sameTemporary(a, b dict.Item) bool {
	return sameValue(a.Temporary, b.Temporary) && sameNote(a.Temporary, b.Temporary) && a.Expires.Equal(b.Expires)
}
