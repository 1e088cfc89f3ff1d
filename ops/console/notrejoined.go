package console

// An undo leaves each entry that somebody has modified since. So after the undo of a departure, the person is missing from every list that
// was edited in the meantime, and nothing else would tell them. This file names those lists in the confirmation of the undo.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/console/wording"
)

// describeListsNotRejoined says which lists still lack a member whom the change at a raft index has removed. It returns "" if none does.
func describeListsNotRejoined(r *request, index uint64) string {
	records, err := r.desk().RecordsAt(index)
	if err != nil {
		return "" // The history has dropped the change.
	}
	var departed []string // the main address comes first
	if event := describeEvent(r, records); event != nil {
		departed = event.ended
	}

	roles := r.desk().Roles(r.Context())
	listsOf := map[string][]string{}
	for _, record := range records {
		list := string(record.Key)
		if record.New == nil || !roles.Of(record.Table).HoldsRecipientLists() || slices.Contains(departed, list) {
			continue
		}
		for _, member := range stillRemoved(record.Change, r.Session.Item(record.Table, record.Key)) {
			if len(departed) > 0 {
				member = departed[0] // A list may have had the person under any of their addresses.
			}
			listsOf[member] = append(listsOf[member], list)
		}
	}

	var sentences []string
	for _, member := range slices.Sorted(maps.Keys(listsOf)) {
		if len(sentences) == maxWarningItems {
			sentences = append(sentences, "The same holds for "+wording.Count(len(listsOf)-len(sentences), "other member.", "other members."))
			break
		}
		lists := slices.Compact(slices.Sorted(slices.Values(listsOf[member])))
		sentences = append(sentences, member+" has not rejoined "+strings.Join(lists, ", ")+".")
	}
	return strings.Join(sentences, " ")
}

// stillRemoved returns the members whom a change has removed from a list, and whom the present list does not have.
func stillRemoved(change fsm.Change, present dict.Item) []string {
	kept := map[string]bool{}
	for _, member := range slices.Concat(lastingMembers(change.NewItem()), lastingMembers(present)) {
		kept[member] = true
	}
	return slices.DeleteFunc(lastingMembers(change.OldItem()), func(member string) bool { return kept[member] })
}

// lastingMembers returns the permanent members of a list, or the temporary ones if the whole list expires.
func lastingMembers(list dict.Item) []string {
	if list.Permanent.Value != nil {
		return dict.BareRecipients(string(list.Permanent.Value))
	}
	return dict.BareRecipients(string(list.Temporary.Value))
}
