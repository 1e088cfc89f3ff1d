package console

import (
	"cmp"
	"io"
	"iter"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/fsm"
	"postraft/ops/tables"
)

const (
	// changesPerPage is the number of changes in a list. Changes that share a raft index stay on one page.
	changesPerPage = 25

	// rowsPerChange is the number of entries that a list shows of each change.
	rowsPerChange = 5
)

// A changeList is one page of changes, newest first.
type changeList struct {
	Steps []*changeView
	Older string // link to the next page; empty if there is none
}

// newChangeList returns the page of the records that starts before the raft index in the parameter "before".
func newChangeList(r *request, records []fsm.TableRecord) changeList {
	before := r.number("before")
	var list changeList
	for change := range groupByChange(records) {
		index := change[0].Index
		if before != 0 && index >= before {
			continue
		}
		if len(list.Steps) >= changesPerPage && list.Steps[len(list.Steps)-1].Index != index {
			list.Older = r.linkWith("before", strconv.FormatUint(index+1, 10))
			break
		}
		list.Steps = append(list.Steps, newChangeView(r, change, rowsPerChange))
	}
	return list
}

// groupByChange splits records that are ordered by raft index into the groups that form one change each.
func groupByChange(records []fsm.TableRecord) iter.Seq[[]fsm.TableRecord] {
	return func(yield func([]fsm.TableRecord) bool) {
		rest := records
		for len(rest) > 0 {
			size := 1
			if !isSingleWrite(rest[0]) {
				for size < len(rest) && rest[size].Index == rest[0].Index {
					size++
				}
			}
			if !yield(rest[:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}

// isSingleWrite reports whether a record is a change of its own. Independent writes can share a raft index, because
// they are replicated in batches.
func isSingleWrite(record fsm.TableRecord) bool {
	return record.ByCache() || (record.Way == fsm.WayCommand && record.Together == 0)
}

type changesPage struct {
	changeList

	// These are the options of the filter.
	People   []string
	Tables   []string
	Download string      // the link to the same changes as CSV
	Weeks    []time.Time // the Mondays of the weeks that have changes, newest first
}

func (changesPage) template() string { return "changes" }
func (changesPage) title() string    { return "Changes" }

// showChanges lists the changes that match the parameters "by", "week", "table" and "q".
func showChanges(r *request) (response, error) {
	records, err := allChanges(r)
	if err != nil {
		return response{}, err
	}
	filter := url.Values{"by": {r.field("by")}, "week": {r.field("week")}, "table": {r.field("table")}, "q": {r.field("q")}}
	page := changesPage{
		People:   filterOptions(records, r.field("by"), authorOf),
		Tables:   filterOptions(records, r.field("table"), tableOf),
		Weeks:    weeksOf(records),
		Download: "/changes/download?" + filter.Encode(),
	}
	page.changeList = newChangeList(r, filterChanges(r, records))
	return show(page), nil
}

// allChanges returns the changes of tables and tokens that the caller may see, newest first.
func allChanges(r *request) ([]fsm.TableRecord, error) {
	records, err := r.Session.Changes(tables.Filter{NoCaches: true})
	if err != nil {
		return nil, err
	}
	ofTokens := r.Session.TokenChanges()
	if len(ofTokens) == 0 {
		return records, nil
	}
	records = append(records, ofTokens...)
	slices.SortStableFunc(records, func(a, b fsm.TableRecord) int { return cmp.Compare(b.Index, a.Index) })
	return records, nil
}

// filterChanges keeps the records that match the parameters "by", "week", "table" and "q".
func filterChanges(r *request, records []fsm.TableRecord) []fsm.TableRecord {
	if author := r.field("by"); author != "" {
		records = slices.DeleteFunc(records, func(record fsm.TableRecord) bool { return authorOf(record) != author })
	}
	if from, until, ok := parseWeek(r.field("week")); ok {
		records = slices.DeleteFunc(records, func(record fsm.TableRecord) bool {
			return record.Time.Before(from) || !record.Time.Before(until)
		})
	}
	if table := r.field("table"); table != "" {
		records = changesTouching(records, table)
	}
	if text := r.field("q"); text != "" {
		r.soughtText = text
		contains := tables.ItemMatcher(text)
		records = seekChanges(r, records, math.MaxInt, func(change fsm.Change) bool {
			return contains(change.Key, change.OldItem()) || contains(change.Key, change.NewItem())
		})
	}
	return records
}

// seekChanges keeps the records of the changes that have a sought entry, and makes the request list only those entries. A change stays
// complete, because its Undo button reverts all of it. Only its first maxEntries are examined.
func seekChanges(r *request, records []fsm.TableRecord, maxEntries int, isSought func(fsm.Change) bool) []fsm.TableRecord {
	r.isSought = isSought
	var kept []fsm.TableRecord
	for change := range groupByChange(records) {
		examined := 0
		for entry := range expandRecords(r, change) {
			examined++
			if examined > maxEntries {
				break
			}
			if isSought(entry.Change) {
				kept = append(kept, change...)
				break
			}
		}
	}
	return kept
}

// seeks reports whether a list of changes shows an entry.
func (r *request) seeks(change fsm.Change) bool {
	return r.isSought == nil || r.isSought(change)
}

// downloadChanges sends the changes that showChanges would list as CSV, with one row for each entry.
func downloadChanges(r *request) (response, error) {
	records, err := allChanges(r)
	if err != nil {
		return response{}, err
	}
	records = filterChanges(r, records)
	r.sendFile("changes.csv", csvMediaType, func(w io.Writer) error {
		out := csvtable.NewWriter(w)
		out.Write("index", "time", "token", "relay", "way", "change", "table", "key",
			"old value", "old note", "old expiry", "new value", "new note", "new expiry")
		for row := range expandRecords(r, records) {
			if !r.seeks(row.Change) {
				continue
			}
			if err := out.Write(changeCells(row)...); err != nil {
				return err
			}
		}
		return out.Flush()
	})
	return response{}, nil
}

// expandRecords yields the records, and after each one that is about a whole table, a record for each entry that it has changed. It
// may leave out the entries that the request does not seek.
func expandRecords(r *request, records []fsm.TableRecord) iter.Seq[fsm.TableRecord] {
	return func(yield func(fsm.TableRecord) bool) {
		for _, record := range records {
			if !yield(record) {
				return
			}
			if !record.Whole || record.Way == fsm.WayRename {
				continue
			}
			for change := range r.desk().SearchRecord(record, r.soughtText) {
				entry := fsm.Record{Index: record.Index, Time: record.Time, Origin: record.Origin, Change: change}
				if !yield(entry.In(record.Table)) {
					return
				}
			}
		}
	}
}

func changeCells(record fsm.TableRecord) []string {
	operation := record.Op
	if dict.IsReserved(record.Table) {
		operation = "token " + tokenVerbs[record.Op]
	}
	cells := []string{strconv.FormatUint(record.Index, 10), timeCell(record.Time), record.Author(), record.Node, record.Way.String(),
		operation, tableOf(record), string(record.Key)}
	for _, item := range []dict.Item{record.OldItem(), record.NewItem()} {
		cells = append(cells, string(item.Current().Value), item.Current().Note, timeCell(item.Expires))
	}
	return cells
}

func timeCell(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// tableOf returns the table of a record, or "" for the change of a token.
func tableOf(record fsm.TableRecord) string {
	if dict.IsReserved(record.Table) {
		return ""
	}
	return record.Table
}

// authorOf returns the token or the user that has made a change, or else the relay on which it was made.
func authorOf(record fsm.TableRecord) string {
	return cmp.Or(record.Author(), record.Node)
}

// filterOptions returns the sorted, distinct values of a property of the records. The selected value is included even
// if no record has it.
func filterOptions(records []fsm.TableRecord, selected string, property func(fsm.TableRecord) string) []string {
	options := map[string]bool{selected: true}
	for _, record := range records {
		options[property(record)] = true
	}
	delete(options, "")
	return slices.Sorted(maps.Keys(options))
}

// weeksOf returns the start of each week in which one of the records was made. The records are ordered newest first.
func weeksOf(records []fsm.TableRecord) []time.Time {
	var weeks []time.Time
	for _, record := range records {
		if record.Time.IsZero() {
			continue
		}
		if len(weeks) == 0 || record.Time.Before(weeks[len(weeks)-1]) {
			weeks = append(weeks, startOfWeek(record.Time))
		}
	}
	return weeks
}

// startOfWeek returns the preceding Monday at midnight, in the relay's time zone.
func startOfWeek(t time.Time) time.Time {
	t = t.Local()
	daysSinceMonday := (int(t.Weekday()) + 6) % 7
	return time.Date(t.Year(), t.Month(), t.Day()-daysSinceMonday, 0, 0, 0, 0, time.Local)
}

// parseWeek returns the period that the parameter "week" selects: the seven days from a date, or "last" for the past
// seven days. ok is false if it selects none.
func parseWeek(week string) (from, until time.Time, ok bool) {
	if week == "last" {
		// The period is left open, because the leader's clock may be ahead of this relay's.
		now := time.Now()
		return now.AddDate(0, 0, -7), now.AddDate(1, 0, 0), true
	}
	from, err := time.ParseInLocation(time.DateOnly, week, time.Local)
	if err != nil {
		return time.Time{}, time.Time{}, false
	}
	return from, from.AddDate(0, 0, 7), true
}

// changesTouching keeps the records of the changes that affect a table. A change of several tables stays complete,
// because its Undo button reverts all of them.
func changesTouching(records []fsm.TableRecord, table string) []fsm.TableRecord {
	touches := map[uint64]bool{} // by raft index
	for _, record := range records {
		if record.Table == table {
			touches[record.Index] = true
		}
	}
	return slices.DeleteFunc(records, func(record fsm.TableRecord) bool {
		isPartOfSameChange := record.Together > 0 && touches[record.Index]
		return record.Table != table && !isPartOfSameChange
	})
}
