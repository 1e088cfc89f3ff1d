package console

// "Changed 11 entries of recipients, transport, virtual_alias" does not tell a help desk that somebody has left. This file words the
// events that package people can recognize in the history:
//
//	maria recorded that anna@example.com has left
//	tom@example.com gets the mail until 8 Jan 2030.

import (
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
)

// An eventSummary describes an arrival, a departure, a change of name, or the undo of a departure.
type eventSummary struct {
	What    string // a sentence without its subject, who is the author
	Outcome string // a sentence about who gets the mail; empty if the caller cannot see that

	named []string // the addresses in What
	ended []string // the addresses that a departure has ended
}

// describeEvent returns nil unless the records show an event. They are all that the caller sees of one change.
func describeEvent(r *request, records []fsm.TableRecord) *eventSummary {
	if records[0].Way == fsm.WayUndo {
		return describeUndoneDeparture(r, records)
	}
	change := r.desk().PastChange(r.Context(), records)
	rename := change.Rename()
	if rename != nil {
		return &eventSummary{
			What:    "renamed " + rename.OldAddress + " to " + rename.NewAddress,
			Outcome: "The old address became an alias of the new one.",
			named:   []string{rename.OldAddress, rename.NewAddress},
		}
	}
	if arrival := change.Arrival(); arrival != nil {
		return describeArrival(arrival, len(records))
	}
	departure := change.Departure()
	if departure == nil {
		return nil
	}
	summary := &eventSummary{
		What:  "recorded that " + departure.Address + " has left",
		named: []string{departure.Address},
		ended: append([]string{departure.Address}, departure.Aliases...),
	}
	successor := shorten(string(departure.Forward.Temporary.Value))
	switch {
	case isStillForwarded(r, tablesOf(records), departure):
		summary.Outcome = successor + " gets the mail until " + wording.Day(departure.Forward.Expires) + "."
	case departure.Forward.IsTemporary():
		summary.Outcome = "A forward to " + successor + " was set until " + wording.Day(departure.Forward.Expires) + "."
	case departure.MovedTo != "":
		summary.Outcome = "The new address is " + shorten(departure.MovedTo) + "."
	case !change.MayBeIncomplete:
		summary.Outcome = "No forward was set."
	}
	return summary
}

// describeUndoneDeparture returns nil unless the records of an undo show that it has reverted a departure.
func describeUndoneDeparture(r *request, records []fsm.TableRecord) *eventSummary {
	departure := r.desk().UndoneChange(r.Context(), records).Departure()
	if departure == nil || !hasDepartedBefore(r, departure.Address, records[0].Index) {
		return nil
	}
	return &eventSummary{
		What:  "undid the departure of " + departure.Address,
		named: []string{departure.Address},
	}
}

// hasDepartedBefore reports whether the history has a departure of an address before a raft index. Without one, an undo that starts the
// address has only repeated an undone arrival.
func hasDepartedBefore(r *request, address string, index uint64) bool {
	records, _ := changesOfAddress(r, address)
	return slices.ContainsFunc(records, func(record fsm.TableRecord) bool {
		return record.Index < index && r.desk().PastChange(r.Context(), wholeChangeOf(r, record)).Departure() != nil
	})
}

// describeArrival words an arrival that has written some number of entries.
func describeArrival(arrival *people.PastArrival, entries int) *eventSummary {
	summary := &eventSummary{
		What:  "added a new person",
		named: append([]string{arrival.Address}, arrival.Aliases...),
	}
	// A page shows the key of a single entry anyway.
	if entries > 1 {
		summary.What += ", " + arrival.Address
	}
	if len(arrival.Aliases) > 0 {
		summary.Outcome = "Other addresses: " + shorten(strings.Join(arrival.Aliases, ", ")) + "."
	}
	return summary
}

// isStillForwarded reports whether one of some tables has the forward of a departure as it was set.
func isStillForwarded(r *request, names []string, departure *people.PastDeparture) bool {
	return departure.Forward.IsTemporary() && slices.ContainsFunc(names, func(table string) bool {
		alias := r.Session.Item(table, []byte(departure.Address)).At(r.Session.Now())
		return alias.Expires.Equal(departure.Forward.Expires) && slices.Equal(alias.Temporary.Value, departure.Forward.Temporary.Value)
	})
}

// wholeChangeOf returns all that the caller may see of the change to which the record of one entry belongs.
func wholeChangeOf(r *request, record fsm.TableRecord) []fsm.TableRecord {
	if record.Together == 0 || record.Whole {
		return []fsm.TableRecord{record}
	}
	records, err := r.desk().RecordsAt(record.Index)
	if err != nil {
		return []fsm.TableRecord{record} // The history has dropped the change in the meantime.
	}
	return records
}
