package hold

import (
	"bytes"
	"regexp"
	"strings"

	"postraft/dict"
)

// shownHoldPattern matches a hold anywhere in a text that a person has edited, together with the punctuation of its list.
var shownHoldPattern = regexp.MustCompile(`(?:` + listPrefix + `)?` + holdSyntax + `;?`)

// KeepHolders returns the item to store when a write other than a ban turns stored into written.
//
// People see the list of holds as the note of a ban, and add a ticket number to it or overwrite it. That must not keep a jail from lifting
// its ban. So the holders always come from the stored item, and the written note supplies only their remarks:
//
//	stored:  fail2ban: jail sasl on mx1 until 2030-01-08T12:00:00Z
//	written: fail2ban: jail sasl on mx1 until 2030-01-08T12:00:00Z - ticket 4711
//	result:  fail2ban: jail sasl on mx1 until 2030-01-08T12:00:00Z note "ticket 4711"
//
// A write that is more than an edit of the ban is returned unchanged.
func KeepHolders(stored, written dict.Item) dict.Item {
	if !editsNote(stored, written) {
		return written
	}
	holds := storedHolds(stored)
	if !holds[0].hasJail() {
		// A person's value stays theirs, even if its new note reads like a list. Without the prefix, it is mere text.
		if storedHolds(written)[0].hasJail() {
			written.Temporary.Note = strings.TrimPrefix(written.Temporary.Note, listPrefix)
		}
		return written
	}

	// Each jail gets the added text, so that it lasts until the last of them has lifted its ban.
	remarks, added := splitEditedNote(written.Temporary.Note)
	for i, h := range holds {
		if h.hasJail() {
			holds[i].Remark = strings.TrimSpace(remarks[h.Jail] + " " + added)
		}
	}
	holds[0].Value = written.Temporary.Value
	return withHolds(written, holds)
}

// editsNote reports whether a write changes the note of a temporary value, and does not replace that value with the writer's own.
// Another expiry replaces it, and so does another value with an entirely new note.
func editsNote(stored, written dict.Item) bool {
	if !stored.IsTemporary() || !written.Expires.Equal(stored.Expires) || written.Temporary.Note == stored.Temporary.Note {
		return false
	}
	return bytes.Equal(written.Temporary.Value, stored.Temporary.Value) || shownHoldPattern.MatchString(written.Temporary.Note)
}

// splitEditedNote returns the remarks of the holds that an edited note still shows, and all text around those holds.
func splitEditedNote(note string) (remarks map[Jail]string, added string) {
	remarks = map[Jail]string{}
	for _, match := range shownHoldPattern.FindAllStringSubmatch(note, -1) {
		if h, ok := parseHold(match, nil); ok {
			remarks[h.Jail] = h.Remark
		}
	}
	const separators = " -,;:"
	return remarks, strings.Trim(shownHoldPattern.ReplaceAllString(note, ""), separators)
}
