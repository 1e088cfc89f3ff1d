package filemerge

// A deployment reaches the relays one after another, so the same edit can arrive twice. The second one must not undo what a person has done
// in between:
//
//	09:00   the file of mx1 adds temp@, and the table gets it
//	09:05   somebody runs "postraft delete" for temp@
//	09:10   the same file reaches mx2, and its edit is left out
//
// A deployment is a change by another relay's file, by an import, or by "postraft apply". An edit is late if it repeats a deployment that
// has been overruled since. Only a change that is not from a relay's file overrules one. If two files disagree, the later edit wins as usual.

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

// overruledDeployments returns the changes of a key that a late edit could repeat, newest first.
func (h History) overruledDeployments(key string) []Change {
	changes := h[key]
	if len(changes) == 0 || changes[len(changes)-1].Author.IsFile() {
		return nil
	}
	var deployments []Change
	for _, change := range slices.Backward(changes) {
		if change.Author == OwnFile {
			break // This relay was up to date then, so it cannot be late for anything older.
		}
		if change.Author != Person {
			deployments = append(deployments, change)
		}
	}
	return deployments
}

// valueWithoutLateChanges is like mergedValue, but omits whatever repeats one of the overruled deployments.
func (in Input) valueWithoutLateChanges(e edit, deployments []Change) Value {
	if len(deployments) == 0 {
		return in.mergedValue(e)
	}
	if list, isList := in.listEditOf(e); isList {
		return list.applyWithoutLateMembers(deployments)
	}
	hasSameResult := func(deployment Change) bool { return in.isSameValue(deployment.After, e.after) }
	if slices.ContainsFunc(deployments, hasSameResult) {
		return e.inTable
	}
	return e.after
}

// applyWithoutLateMembers is like apply, but omits the additions and removals that a deployment has made before. For example, mx1 has
// added bob, and a person has removed him again. If the file of mx2 now adds bob and eve, only eve is added.
func (l listEdit) applyWithoutLateMembers(deployments []Change) Value {
	timely := l
	for _, deployment := range deployments {
		before := membersOf(deployment.Before)
		after := membersOf(deployment.After)
		timely.added = timely.added.without(after.without(before))
		timely.removed = timely.removed.without(before.without(after))
	}
	isWhollyLate := l.changesMembers() && !timely.changesMembers()
	if isWhollyLate {
		return l.inTable // If a person has deleted the list, apply would bring it back.
	}
	return timely.apply()
}

func (in Input) isSameValue(a, b Value) bool {
	if in.HasLists && a.Exists && b.Exists {
		return maps.Equal(membersOf(a), membersOf(b))
	}
	return a == b
}
