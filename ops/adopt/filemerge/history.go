package filemerge

// A deployment reaches the relays one after another, so the same edit can arrive twice. The second one must not undo what a person has done
// in between:
//
//	09:00   the file of mx1 adds temp@, and the table gets it
//	09:05   somebody runs "postraft delete" for temp@
//	09:10   the same file reaches mx2, and its edit is left out
//
// An edit is late if another relay's file, an import or "postraft apply" has made it before, and the newest change of its key is not from
// a relay's file. If it is from a file, the files merely disagree, and the later edit wins as usual.

import (
	"maps"
	"slices"
)

// A History lists the changes of the permanent value of each key, oldest first. The keys of a pattern table are its patterns.
type History map[string][]Change

// A Change is one past change of a key.
type Change struct {
	Author Author
	Before Value
	After  Value
}

// An Author says what has made a change.
type Author int

// The authors.
const (
	Person    Author = iota // a put, an undo or a restore, and whatever else is none of the following
	OwnFile                 // the file of this relay
	OtherFile               // the file of another relay
	Import                  // an import, or "postraft apply"
)

// IsFile reports whether the author is the file of some relay.
func (a Author) IsFile() bool {
	return a == OwnFile || a == OtherFile
}

// earlierDeployments returns the changes that a late edit of a key could repeat. It returns none if the newest change is from a file. It
// stops at the last change by this relay's own file: an edit that follows another one of the same file is new.
func (h History) earlierDeployments(key string) []Change {
	changes := h[key]
	if len(changes) == 0 || changes[len(changes)-1].Author.IsFile() {
		return nil
	}
	var deployments []Change
	for _, change := range slices.Backward(changes) {
		if change.Author == OwnFile {
			break
		}
		if change.Author != Person {
			deployments = append(deployments, change)
		}
	}
	return deployments
}

// valueUnlessLate returns the value that an edit gives its key. That is the table's own value if the edit is late. The edit of a list can
// be late for some of its members only.
func (h History) valueUnlessLate(in Input, e edit) Value {
	deployments := h.earlierDeployments(e.key)
	if len(deployments) == 0 {
		return in.mergedValue(e)
	}
	list, isList := in.listEditOf(e)
	if !isList {
		hasSameResult := func(deployment Change) bool { return in.isSameValue(deployment.After, e.after) }
		if slices.ContainsFunc(deployments, hasSameResult) {
			return e.inTable
		}
		return e.after
	}

	// The table may have had other members than the file, so only the additions and removals are compared. For example, mx1 has added bob,
	// and a person has removed him again. If the file of mx2 now adds bob and eve, only eve is added.
	for _, deployment := range deployments {
		before := membersOf(deployment.Before)
		after := membersOf(deployment.After)
		list.added = list.added.without(after.without(before))
		list.removed = list.removed.without(before.without(after))
	}
	if len(list.added)+len(list.removed) == 0 && !in.isSameValue(e.before, e.after) {
		return e.inTable
	}
	return list.apply()
}

func (in Input) isSameValue(a, b Value) bool {
	if in.HasLists && a.Exists && b.Exists {
		return maps.Equal(membersOf(a), membersOf(b))
	}
	return a == b
}
