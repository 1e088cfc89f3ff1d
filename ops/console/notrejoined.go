package console

// An undo skips each entry that somebody has modified in the meantime. Suppose that Carol leaves, Dave then joins sales@, and Carol's
// departure is undone. Her addresses work again, but she is still missing from sales@, and nothing would tell her.
//
// This file finds such lists, for a warning in the confirmation of the undo: "carol@example.com has not rejoined sales@example.com."

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
)

// describeListsNotRejoined returns the warning for the undone change at a raft index. It returns "" if all removed members are back.
func describeListsNotRejoined(r *request, undoneIndex uint64) string {
	records, err := r.desk().RecordsAt(undoneIndex)
	if err != nil {
		return "" // The history has dropped the change.
	}
	return formatNotRejoined(findListsNotRejoined(r, records))
}

// findListsNotRejoined returns, for each member that the records of a change have removed, the lists that still lack the member.
func findListsNotRejoined(r *request, records []fsm.TableRecord) map[string][]string {
	// If the change was a departure, these are the addresses of the person who left. The main address comes first.
	var personAddresses []string
	if event := describeEvent(r, records); event != nil {
		personAddresses = event.ended
	}

	tableRoles := r.desk().Roles(r.Context())
	listsByMember := map[string][]string{}
	for _, record := range records {
		list := string(record.Key)
		wasDeleted := record.New == nil
		isAlias := tableRoles.Of(record.Table).HoldsRecipientLists()
		if wasDeleted || !isAlias || slices.Contains(personAddresses, list) {
			continue
		}
		removed := stillRemoved(record.Change, r.Session.Item(record.Table, record.Key))
		if len(removed) == 0 || wasPersonalForward(r, record) {
			continue
		}
		for _, member := range removed {
			if len(personAddresses) > 0 {
				// A departure removes only one person, so each removed member is one of that person's addresses.
				member = personAddresses[0]
			}
			listsByMember[member] = append(listsByMember[member], list)
		}
	}
	return listsByMember
}

// wasPersonalForward reports whether a record has changed the forward for a holiday or a departure. Its recipients were no members, and
// "Add to a list" would give them a colleague's mail permanently.
func wasPersonalForward(r *request, record fsm.TableRecord) bool {
	if record.OldItem().Permanent.Value != nil {
		return false
	}
	if people.IsDepartureForward(record.OldItem()) {
		return true
	}
	var isList bool
	err := r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		isList = len(directory.Members(string(record.Key))) > 0
		return nil
	})
	return err == nil && !isList
}

// formatNotRejoined returns a sentence for each of the first maxWarningItems members, and counts the rest.
func formatNotRejoined(listsByMember map[string][]string) string {
	members := slices.Sorted(maps.Keys(listsByMember))
	shown := min(len(members), maxWarningItems)

	var sentences []string
	for _, member := range members[:shown] {
		lists := slices.Compact(slices.Sorted(slices.Values(listsByMember[member])))
		sentences = append(sentences, member+" has not rejoined "+strings.Join(lists, ", ")+".")
	}
	if omitted := len(members) - shown; omitted > 0 {
		sentences = append(sentences, "The same holds for "+wording.Count(omitted, "other member.", "other members."))
	}
	return strings.Join(sentences, " ")
}

// stillRemoved returns the members whom a change has removed from a list, and whom the present list does not have.
func stillRemoved(change fsm.Change, present dict.Item) []string {
	kept := map[string]bool{}
	for _, member := range slices.Concat(regularMembers(change.NewItem()), regularMembers(present)) {
		kept[member] = true
	}
	return slices.DeleteFunc(regularMembers(change.OldItem()), func(member string) bool { return kept[member] })
}

// regularMembers returns the members of a list without any temporary stand-ins. If the whole list expires, all its members count.
func regularMembers(list dict.Item) []string {
	if list.Permanent.Value != nil {
		return dict.BareRecipients(string(list.Permanent.Value))
	}
	return dict.BareRecipients(string(list.Temporary.Value))
}
