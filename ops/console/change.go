package console

import (
	"bytes"
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

// tableVerbs describes the operations on a whole table, by fsm.TableRecord.Op.
var tableVerbs = map[string]string{
	"create":  "created",
	"replace": "changed",
	"drop":    "deleted",
	"rename":  "renamed",
}

// tokenVerbs describes the operations on a token, by fsm.TableRecord.Op.
var tokenVerbs = map[string]string{
	"put":    "created",
	"edit":   "changed the rights of",
	"delete": "revoked",
}

// waySuffixes completes the description of a change that was not simply made by hand.
var waySuffixes = map[fsm.Way]string{
	fsm.WayMerge:      " by an import",
	fsm.WayImport:     " by an import",
	fsm.WayApply:      " from a directory of tables",
	fsm.WayUndo:       " by an undo",
	fsm.WayRestore:    " from an earlier version",
	fsm.WaySnapshot:   " from a snapshot",
	fsm.WayWatchFile:  " from its file",
	fsm.WayServer:     " from its source",
	fsm.WayProxywrite: " for Postfix",
	fsm.WayExpiry:     " on expiry",
}

// A changeView describes what somebody has changed in one atomic step, as far as the caller may see it.
type changeView struct {
	*fsm.Record // the first record, for the time, the author and the index

	What       string // such as "changed 3 entries of virtual"
	Outcome    string // see eventSummary; may be empty
	Keys       []changedKeys
	Difference difference
	Undo       string // target of the Undo button; empty if there is no button
	Overtaken  bool   // one of the entries has been changed again since

	// PartOf is the departure or the change of name to which the only entry of the view belongs. Only the page of an entry sets it.
	PartOf *eventSummary

	hasRevertible bool // not all of them have
}

// newChangeView describes the records of one change, and lists up to maxRows of its entries. If the page has a search text, only the
// entries that contain it are listed.
func newChangeView(r *request, records []fsm.TableRecord, maxRows int) *changeView {
	first := records[0]
	view := &changeView{Record: first.Record}
	if dict.IsReserved(first.Table) {
		view.What = tokenVerbs[first.Op] + " the token " + string(first.Key)
		return view
	}
	for _, record := range slices.Backward(records) {
		view.addRecord(r, record, maxRows)
		if isAboutTable(record) && r.isSought != nil {
			view.addWholeTable(r, record, maxRows)
		}
	}
	view.summarize(r, records)

	names := tablesOf(records)
	readOnly := slices.DeleteFunc(slices.Clone(names), func(table string) bool { return r.Session.CheckTemporaryWritable(table) == nil })
	synchronized := slices.DeleteFunc(slices.Clone(names), func(table string) bool { return r.Session.CheckWritable(table) == nil })
	mayWriteAll := !slices.ContainsFunc(records, func(record fsm.TableRecord) bool {
		keepsPermanent := !isAboutTable(record) && bytes.Equal(record.OldItem().Permanent.Value, record.NewItem().Permanent.Value)
		return slices.Contains(readOnly, record.Table) || !keepsPermanent && slices.Contains(synchronized, record.Table)
	})
	// Of a change of several entries, the rest can still be undone.
	canRevert := !view.Overtaken || view.hasRevertible
	// The history of a network can show a part of a change of the rules, which can only be undone as a whole.
	isPartOfRules := first.Whole && !isAboutTable(first) && dict.IsPattern(r.Session.TypeOf(first.Table))
	if mayWriteAll && canRevert && !isPartOfRules && !first.EndsTemporary() && mayUndo(r, records) && !isTableOvertaken(r, records) {
		view.Undo = undoTarget(records)
	}
	return view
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

// mayUndo reports whether the caller has the rights to revert a change, of which the records may be only the visible part.
func mayUndo(r *request, records []fsm.TableRecord) bool {
	if first := records[0]; len(records) == 1 && !isAboutTable(first) {
		return r.desk().MayUndoEntry(r.Context(), first.Table, first.Change)
	}
	return r.desk().MayUndo(r.Context(), records[0].Index)
}

// isTableOvertaken reports whether a change has replaced one hash table, and each of its entries has been changed again since.
func isTableOvertaken(r *request, records []fsm.TableRecord) bool {
	record := records[0]
	if len(records) > 1 || !isAboutTable(record) || record.Op != "replace" || r.Session.TypeOf(record.Table) != dict.TypeHash {
		return false
	}
	compared := 0
	for change := range r.desk().ExpandRecord(record) {
		_, canRevert := tables.Revert(change, r.Session.Item(record.Table, change.Key), r.Session.Now())
		if canRevert || compared == previewSize {
			return false
		}
		compared++
	}
	return compared > 0
}

func (v *changeView) addRecord(r *request, record fsm.TableRecord, maxRows int) {
	if record.Old == nil && record.New == nil {
		return // the record is about the table, not about an entry
	}
	if r.seeks(record.Change) {
		v.Difference.add(r, record.Table, record.Change, maxRows)
	} else {
		v.Difference.More++
	}

	// Only the first entries of a large change are compared. The undo itself checks them all.
	if v.Difference.More >= previewSize {
		v.hasRevertible = true
		return
	}
	current := r.Session.Item(record.Table, record.Key)
	revert, canRevert := tables.Revert(people.AmendDeparture(record.Change, current), current, r.Session.Now())
	if !canRevert || revert.IsEmpty() && !record.IsEmpty() {
		v.Overtaken = true
	} else {
		v.hasRevertible = true
	}
}

// describeDomainChange names the domain that a change has added or removed, as the end of a sentence. It returns "" for a change that
// has done neither, or that also concerns other domains.
func describeDomainChange(r *request, records []fsm.TableRecord) string {
	position := slices.IndexFunc(records, func(record fsm.TableRecord) bool {
		isNewOrDeleted := (record.Old == nil) != (record.New == nil)
		return isNewOrDeleted && mailaddr.IsDomain(string(record.Key)) && r.listsDomains(record.Table)
	})
	if position < 0 || len(records) == 1 {
		return "" // The list shows the key of a single entry anyway.
	}
	listed := records[position]
	spellings := domains.Spellings(string(listed.Key))
	for _, record := range records {
		if !slices.Contains(spellings, string(mailaddr.KeyDomain(record.Key))) {
			return ""
		}
	}
	// Of two spellings, the one in Unicode is the readable one.
	name := slices.MinFunc(spellings, func(a, b string) int { return cmp.Compare(utf8.RuneCountInString(a), utf8.RuneCountInString(b)) })
	if listed.New == nil {
		return ", which removed the domain " + name
	}
	return ", which added the domain " + name
}

// describeChange returns a sentence without its subject, such as "changed 3 entries of virtual by an import".
func describeChange(r *request, records []fsm.TableRecord, verbOf func(fsm.TableRecord) keyVerb) string {
	if len(records) == 0 {
		return "restored tables without changing any entry"
	}
	names := tablesOf(records)
	slices.Sort(names)
	action := describeAction(records, verbOf) + " " + strings.Join(names, ", ")
	return action + describeWay(records[0].Origin) + describeDomainChange(r, records)
}

// describeWay completes the description of a change. The author of a merged edit already says how that was made.
func describeWay(origin fsm.Origin) string {
	if _, isEdit := origin.EditedFile(); isEdit {
		return ""
	}
	return waySuffixes[origin.Way]
}

// describeAction returns the start of a sentence about a change. The names of its tables complete it.
func describeAction(records []fsm.TableRecord, verbOf func(fsm.TableRecord) keyVerb) string {
	first := records[0]
	verb := commonVerb(records, verbOf)
	switch {
	case isAboutTable(first) && first.Way != fsm.WayRename && len(tablesOf(records)) > 1:
		return "changed the tables" // A restore may create one table and drop another.
	case isAboutTable(first):
		return tableVerbs[first.Op] + " the table"
	case verb == endDateChanged && len(records) == 1:
		return "changed the end date of a forward in"
	case verb == endDateChanged:
		return "changed the end date of " + wording.Number(len(records)) + " forwards in"
	case verb == forwardEnded && len(records) == 1 && !first.EndsTemporary():
		return "ended a forward in"
	case verb == forwardEnded && !first.EndsTemporary():
		return "ended " + wording.Number(len(records)) + " forwards in"
	case verb == entryEnded || first.EndsTemporary():
		return "ended " + wording.Count(len(records), "temporary entry", "temporary entries") + " of"
	case len(records) > 1 && verb == keyDeleted:
		return "deleted " + wording.Number(len(records)) + " entries of"
	case len(records) > 1:
		return "changed " + wording.Number(len(records)) + " entries of"
	case verb == addressReopened:
		return "reopened an address in"
	case first.NewItem().IsTemporary() && !first.OldItem().IsTemporary():
		return "added a temporary entry to"
	case first.Old == nil:
		return "added an entry to"
	case verb == keyDeleted:
		return "deleted an entry of"
	case first.New == nil:
		return "removed the entry for an existing address from"
	case first.IsEmpty():
		return "saved an unchanged entry of"
	default:
		return "changed an entry of"
	}
}

// undoTarget returns the path that undoes a change, or "" if the change cannot be undone.
func undoTarget(records []fsm.TableRecord) string {
	first := records[0]
	if isAboutTable(first) && (first.Before == nil || first.Way == fsm.WayRename) {
		return ""
	}
	if isAboutTable(first) || len(records) > 1 {
		return fmt.Sprintf("/undo?index=%d", first.Index)
	}
	if first.IsEmpty() {
		return ""
	}
	return fmt.Sprintf("/tables/%s/undo?exact&key=%s&index=%d", first.Table, url.QueryEscape(string(first.Key)), first.Index)
}

// isAboutTable reports whether a record describes a table as a whole. In the history of one key, such a record is
// narrowed down to that key.
func isAboutTable(record fsm.TableRecord) bool {
	return record.Whole && record.Key == nil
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
