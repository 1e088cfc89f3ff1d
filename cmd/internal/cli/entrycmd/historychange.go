package entrycmd

// This file describes the change of one entry in a few words, such as "deleted help@example.com (was bob@example.com)". For a list of
// recipients, it names only those that were added and removed.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
)

// maxShownValue is how many characters of a value a sentence quotes.
const maxShownValue = 200

// describeEntryChange returns a clause that starts with a verb.
func describeEntryChange(change fsm.Change, now time.Time) string {
	key := screen.FormatField(change.Key)
	switch {
	case change.Old == nil:
		return fmt.Sprintf("added %s: %s", key, describeItem(change.NewItem(), now))
	case change.New == nil:
		return fmt.Sprintf("deleted %s (was %s)", key, describeItem(change.OldItem(), now))
	case change.IsEmpty():
		return fmt.Sprintf("saved %s unchanged", key)
	}
	if members := describeMemberChange(change); members != "" {
		return fmt.Sprintf("changed %s: %s", key, members)
	}
	return fmt.Sprintf("changed %s: %s (was %s)", key, describeItem(change.NewItem(), now), describeItem(change.OldItem(), now))
}

// describeItem returns the value of an entry that exists, with its expiry and its note.
func describeItem(item dict.Item, now time.Time) string {
	text := shorten(screen.FormatField(item.Current().Value))
	if item.IsTemporary() {
		text += " [expires " + screen.FormatWhen(item.Expires, now) + "]"
	}
	if item.IsTemporary() && item.Permanent.Value != nil {
		text += " [then " + shorten(screen.FormatField(item.Permanent.Value)) + "]"
	}
	if note := item.Current().Note; note != "" {
		text += fmt.Sprintf(" [note %q]", note)
	}
	return text
}

func shorten(text string) string {
	if screen.Columns(text) <= maxShownValue {
		return text
	}
	return fmt.Sprintf("%.*s...", maxShownValue, text)
}

// describeMemberChange names the recipients that a change has added to a list and removed from it. It returns "" if that would not
// describe the change, as when only the order differs, or the note does too.
func describeMemberChange(change fsm.Change) string {
	oldMembers := membersOf(change.Old)
	newMembers := membersOf(change.New)
	isList := len(oldMembers) > 0 && len(newMembers) > 0 && max(len(oldMembers), len(newMembers)) > 1
	before := change.OldItem()
	after := change.NewItem()
	if !isList || before.Current().Note != after.Current().Note || !before.Expires.Equal(after.Expires) {
		return ""
	}

	var parts []string
	if added := membersNotIn(newMembers, oldMembers); len(added) > 0 {
		parts = append(parts, "added "+shorten(strings.Join(added, ", ")))
	}
	if removed := membersNotIn(oldMembers, newMembers); len(removed) > 0 {
		parts = append(parts, "removed "+shorten(strings.Join(removed, ", ")))
	}
	return strings.Join(parts, "; ")
}

// membersOf returns the recipients in a value, or nil if it does not look like a list of them. Blanks separate only full addresses, which
// keeps the words of a value such as "REJECT no, thanks" from counting as recipients.
func membersOf(value []byte) []string {
	lacksDomain := func(word string) bool { return !strings.Contains(word, "@") }
	var members []string
	for part := range strings.SplitSeq(string(value), ",") {
		words := strings.Fields(part)
		if len(words) > 1 && slices.ContainsFunc(words, lacksDomain) {
			return nil
		}
		for _, word := range words {
			members = append(members, screen.FormatField([]byte(word)))
		}
	}
	return members
}

func membersNotIn(members, others []string) []string {
	return slices.DeleteFunc(slices.Clone(members), func(member string) bool { return slices.Contains(others, member) })
}
