package cli

// This file shows the old and the new value of a change. A pipe gets them as the columns BEFORE and AFTER. A terminal gets them below the
// row, and for a list of recipients only those that were added and removed.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/plural"
)

// newChangeGrid returns a grid for changes, whose rows addChange adds.
func (c *historyCommand) newChangeGrid(headings ...string) *grid {
	if isTerminal(c.config.Stdout) {
		return newGrid(headings...)
	}
	return newGrid(append(headings, "BEFORE", "AFTER")...)
}

// addChange adds a row with some cells and the two items of a change.
func (c *historyCommand) addChange(g *grid, before, after dict.Item, cells ...any) {
	if !isTerminal(c.config.Stdout) {
		g.add(append(cells, itemOrDash(before), itemOrDash(after))...)
		return
	}
	g.add(cells...)
	g.addDetails(changeDetails(before, after)...)
}

// changeDetails describes a change of one entry.
func changeDetails(before, after dict.Item) []detail {
	details := memberDetails(before, after)
	if len(details) == 0 {
		details = []detail{{label: "before", text: itemOrDash(before)}, {label: "after", text: itemOrDash(after)}}
	}
	return slices.DeleteFunc(details, func(d detail) bool { return d.text == dash })
}

// memberDetails returns the recipients that a change has added to a list and removed from it. It returns nil if that would not describe
// the change, as when only the order or the note differs.
func memberDetails(before, after dict.Item) []detail {
	oldMembers := membersOf(before.Current().Value)
	newMembers := membersOf(after.Current().Value)
	isList := len(oldMembers) > 0 && len(newMembers) > 0 && max(len(oldMembers), len(newMembers)) > 1
	added := without(newMembers, oldMembers)
	removed := without(oldMembers, newMembers)
	if !isList || len(added)+len(removed) == 0 {
		return nil
	}

	details := []detail{
		{label: "added", text: textOrDash(strings.Join(added, ", "))},
		{label: "removed", text: textOrDash(strings.Join(removed, ", "))},
	}
	oldDetails := formatDetails(before.Current().Note, before.Expires)
	newDetails := formatDetails(after.Current().Note, after.Expires)
	if oldDetails != newDetails {
		details = append(details,
			detail{label: "before", text: plural.Count(len(oldMembers), "member", "members") + oldDetails},
			detail{label: "after", text: plural.Count(len(newMembers), "member", "members") + newDetails})
	}
	return details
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
			members = append(members, formatField([]byte(word)))
		}
	}
	return members
}
