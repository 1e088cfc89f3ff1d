package filemerge

// A file does not get the changes that others make to a list, so an edit of its line must not overwrite them. If the edit keeps at least
// one member, only its additions and removals are applied:
//
//	base              version    table                    merged table
//	ann, contractor   ann, bob   ann, contractor, carol   ann, carol, bob
//
// An edit that keeps no member redirects the mail, and replaces the whole value.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
)

// A listEdit is the edit of an alias that keeps at least one member.
type listEdit struct {
	edit
	added   memberSet
	removed memberSet
}

// A memberSet has the results of memberID.
type memberSet map[string]bool

// listEditOf returns an edit as that of a list. isList is false if it must replace the whole value.
func (in Input) listEditOf(e edit) (list listEdit, isList bool) {
	if !in.HasLists {
		return listEdit{}, false
	}
	before := membersOf(e.before)
	after := membersOf(e.after)
	list = listEdit{edit: e, added: after.without(before), removed: before.without(after)}
	keepsMember := len(list.removed) < len(before)
	return list, keepsMember
}

// changesMembers reports whether the edit adds or removes a member, rather than only changing their order or spelling.
func (l listEdit) changesMembers() bool {
	return len(l.added) > 0 || len(l.removed) > 0
}

// apply returns the table's value with the additions and removals.
func (l listEdit) apply() Value {
	if !l.inTable.Exists {
		return l.after
	}
	members := membersOf(l.inTable).without(l.removed)
	maps.Copy(members, l.added)
	switch {
	case len(members) == 0:
		return l.after
	case l.inTable == l.before && maps.Equal(members, membersOf(l.after)):
		return l.after // Nobody else has changed the list, so it also gets the order and the spelling of the file.
	case maps.Equal(members, membersOf(l.inTable)):
		return l.inTable
	}

	var texts []string
	for _, recipient := range slices.Concat(dict.ParseRecipients(l.inTable.Text), dict.ParseRecipients(l.after.Text)) {
		id := memberID(recipient)
		if members[id] {
			texts = append(texts, recipient.Text)
			delete(members, id)
		}
	}
	return Value{Exists: true, Text: strings.Join(texts, ", ")}
}

func membersOf(list Value) memberSet {
	members := memberSet{}
	for _, recipient := range dict.ParseRecipients(list.Text) {
		members[memberID(recipient)] = true
	}
	return members
}

// memberID returns a text that is the same for all spellings of a recipient. Case matters only in a command or a path.
func memberID(recipient dict.Recipient) string {
	if strings.ContainsAny(recipient.Address, "|/") {
		return recipient.Address
	}
	if strings.HasPrefix(recipient.Text, `\`) {
		return strings.ToLower(recipient.Text) // The backslash keeps local(8) from expanding the name again.
	}
	return strings.ToLower(recipient.Address)
}

// without returns a new set with the members that other lacks.
func (s memberSet) without(other memberSet) memberSet {
	rest := memberSet{}
	for id := range s {
		if !other[id] {
			rest[id] = true
		}
	}
	return rest
}
