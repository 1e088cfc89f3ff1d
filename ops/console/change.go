package console

// This file prepares one change of the history for display. A change is one atomic write, and has a record for each entry that it has
// written. A large import has one record for the whole table instead. For example, a change with two records is shown as:
//
//	changed 2 entries of virtual                                [Undo]
//	    info@example.com     ann@example.com -> bob@example.com
//	    sales@example.com    ann@example.com -> bob@example.com
//
// changesentence.go words the first line, and undobutton.go decides on the button.

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

// A changeView is the data for the template of one change. It has only what the user may see.
type changeView struct {
	*fsm.Record // the first record, for the time, the author and the Raft index

	What       string        // such as "changed 2 entries of virtual"
	Outcome    string        // a sentence about the effect; may be empty
	Keys       []changedKeys // the keys, grouped by what has happened to them
	Difference difference    // the old and the new values
	Undo       string        // the URL of the Undo button; empty if there is no button
	Overtaken  bool          // at least one entry has been changed again since

	// PartOf is the larger task, such as the departure of a person, to which this change belongs. Only the page of an entry sets it.
	PartOf *eventSummary

	hasRevertible bool // at least one entry can still be reverted
}

// newChangeView describes the records of one change, and lists up to maxRows of its entries. If the request is a search, only the
// matching entries are listed.
func newChangeView(r *request, records []fsm.TableRecord, maxRows int) *changeView {
	first := records[0]
	view := &changeView{Record: first.Record}
	isTokenTable := dict.IsReserved(first.Table)
	if isTokenTable {
		view.What = tokenVerbs[first.Op] + " the token " + string(first.Key)
		return view
	}

	isSearch := r.isSought != nil
	for _, record := range slices.Backward(records) {
		view.addEntry(r, record, maxRows)
		if isSearch && tables.IsAboutTable(record) {
			view.addWholeTable(r, record, maxRows)
		}
	}
	view.summarize(r, records)

	// If only some entries have been changed again, the rest can still be undone.
	if !view.Overtaken || view.hasRevertible {
		view.Undo = undoButtonURL(r, records)
	}
	return view
}

// addEntry adds the entry of a record to the Difference, and notes whether it can still be reverted.
func (v *changeView) addEntry(r *request, record fsm.TableRecord, maxRows int) {
	if record.Old == nil && record.New == nil {
		return // The record is about the table, not about an entry.
	}
	if r.seeks(record.Change) {
		v.Difference.add(r, record.Table, record.Change, maxRows)
	} else {
		v.Difference.More++
	}

	// To keep the page fast, only the first entries of a large change are compared. The undo itself checks them all.
	if v.Difference.More < previewSize && isEntryOvertaken(r, record) {
		v.Overtaken = true
	} else {
		v.hasRevertible = true
	}
}

// isEntryOvertaken reports whether a later change conflicts with reverting the entry of a record, or has already reverted it.
func isEntryOvertaken(r *request, record fsm.TableRecord) bool {
	current := r.Session.Item(record.Table, record.Key)
	change := people.AmendDeparture(record.Change, current) // Correcting the forward of a person who has left is no conflict.
	revert, canRevert := tables.Revert(change, current, r.Session.Now())
	if !canRevert {
		return true
	}
	return revert.IsEmpty() && !record.IsEmpty()
}

// addWholeTable adds the entries that the change of a whole table has affected. There may be millions, so the surplus
// is not even counted.
func (v *changeView) addWholeTable(r *request, record fsm.TableRecord, maxRows int) {
	skipped := 0
	for change := range r.desk().SearchRecord(record, r.soughtText) {
		if !r.seeks(change) {
			skipped++
			if skipped > maxEntriesPerChange && len(v.Difference.Rows) > 0 {
				v.Difference.Cut = true
				return
			}
			continue
		}
		if len(v.Difference.Rows) >= maxRows {
			v.Difference.Cut = true
			return
		}
		v.Difference.add(r, record.Table, change, maxRows)
	}
}

// summarize sets What, Outcome and Keys.
func (v *changeView) summarize(r *request, records []fsm.TableRecord) {
	// The page of an entry shows only its own record of a change, which may look like an event by itself.
	isPart := len(records) == 1 && len(wholeChangeOf(r, records[0])) > 1
	event := describeEvent(r, records)
	verbOf := newKeyVerbs(r, len(records)).of
	if event == nil || isPart {
		v.What = describeChange(r, r.desk().WithoutEqualTables(records), verbOf)
		v.Keys = summarizeKeys(records, verbOf, r.seeks)
		if len(v.Keys) == 1 && v.Keys[0].Verb == endDateChanged {
			v.Outcome = "The new end date is " + wording.Day(records[0].NewItem().Expires) + "."
		}
		return
	}
	v.What = event.What
	v.Outcome = event.Outcome
	v.Keys = summarizeKeys(records, verbOf, func(change fsm.Change) bool {
		// A new entry of such an event is a forward or a refusal. "Added" would present it as a new address.
		return change.Old != nil && !slices.Contains(event.named, string(change.Key)) && r.seeks(change)
	})
}

// changePage shows one change with more of its entries than a list has room for.
type changePage struct {
	*changeView
}

func (changePage) template() string { return "change" }
func (changePage) title() string    { return "Change details" }

// showChange shows the change at the raft index in the query.
func showChange(r *request) (response, error) {
	records, err := r.desk().RecordsAt(r.number("index"))
	if err != nil {
		return response{}, err
	}
	view := newChangeView(r, records, previewSize)
	for _, record := range records {
		if record.Whole {
			view.addWholeTable(r, record, previewSize)
		}
	}
	slices.SortStableFunc(view.Difference.Rows, func(a, b differenceRow) int {
		return cmp.Compare(a.Key, b.Key)
	})
	return show(changePage{changeView: view}), nil
}
