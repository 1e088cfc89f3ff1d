package console

// This file describes a change of the history in one sentence, such as "changed 3 entries of virtual by an import".

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/domains"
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
	case tables.IsAboutTable(first) && first.Way != fsm.WayRename && len(tablesOf(records)) > 1:
		return "changed the tables" // A restore may create one table and drop another.
	case tables.IsAboutTable(first):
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
