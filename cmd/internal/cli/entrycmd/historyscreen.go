package entrycmd

// This file shows the history on a terminal, newest first:
//
//	CHANGE  WHEN          WHO     WHAT
//	63      today 14:02   desk    deleted help@example.com (was bob@example.com)
//	13      30 Dec 09:15  on mx1  entries: 9 added, 3 removed (import)
//
// A change is everything that has happened at one raft index. The agent sends a record for each of its entries, or one record for a
// table that was created, replaced, renamed or dropped as a whole. For a restore, it sends the entries that differ, or their number.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
)

const (
	// defaultShownChanges applies without --limit and --since. The newest changes would otherwise scroll out of the window.
	defaultShownChanges = 20

	// maxListedEntries is how many entries of one table a change may have before they are only counted.
	maxListedEntries = 5

	// firstRecordLimit is how many records are requested at first. That is usually enough.
	firstRecordLimit = 1000
)

// showScreen prints the changes that match the filter, and what can be done with them.
func (c *historyCommand) showScreen(ctx context.Context) error {
	changes, hasOlder, err := c.newestChanges(ctx)
	if err != nil {
		return err
	}
	if len(changes) == 0 {
		return c.showNoChanges(ctx)
	}

	c.PrintFittedGrid(c.changesGrid(changes, time.Now()))
	c.PrintBlankLine()
	if hasOlder {
		c.PrintWrappedf("There are older changes. To see more, use --limit %d.", 5*len(changes))
	}
	if slices.ContainsFunc(changes, func(change []fsm.TableRecord) bool { return change[0].Author() == "" }) {
		c.PrintWrapped("Where no user or token is known, WHO names the node of the change.")
	}
	return c.printRevertHints(ctx, changes)
}

func (c *historyCommand) showNoChanges(ctx context.Context) error {
	if c.filter.Table != "" {
		if err := c.checkTableIsKnown(ctx); err != nil {
			return err
		}
	}
	c.PrintWrapped("No changes were found. A node's history has only the recent ones.")
	return nil
}

// checkTableIsKnown returns an error for a mistyped table. It repeats the checks of --json, so that the exit code is the same.
func (c *historyCommand) checkTableIsKnown(ctx context.Context) error {
	if c.hasFilterFlags() {
		return c.checkTableExists(ctx)
	}
	_, err := c.tableHistory(ctx)
	return err
}

// newestChanges returns the records of each change to show. The agent limits records instead of changes, so the request is repeated
// with a higher limit until the last change is known to be complete.
func (c *historyCommand) newestChanges(ctx context.Context) (changes [][]fsm.TableRecord, hasOlder bool, err error) {
	wanted := c.filter.Limit // 0 means all
	if !c.FlagGiven("limit") && !c.FlagGiven("since") {
		wanted = defaultShownChanges
	}
	filter := c.filter
	for filter.Limit = firstRecordLimit; ; filter.Limit *= 10 {
		records, err := c.Client().Changes(ctx, filter)
		if err != nil {
			return nil, false, err
		}
		changes := splitRecords(records, func(record fsm.TableRecord) uint64 { return record.Index })
		if wanted > 0 && uint(len(changes)) > wanted {
			return changes[:wanted], true, nil
		}
		if uint(len(records)) < filter.Limit {
			return changes, false, nil
		}
	}
}

// splitRecords splits a list of records wherever a property differs between neighbours.
func splitRecords[T comparable](records []fsm.TableRecord, property func(fsm.TableRecord) T) [][]fsm.TableRecord {
	var runs [][]fsm.TableRecord
	start := 0
	for end := 1; end <= len(records); end++ {
		if end == len(records) || property(records[end]) != property(records[start]) {
			runs = append(runs, records[start:end])
			start = end
		}
	}
	return runs
}

func (c *historyCommand) changesGrid(changes [][]fsm.TableRecord, now time.Time) *screen.Grid {
	g := screen.NewGrid("CHANGE", "WHEN", "WHO", "TABLE", "WHAT")
	// Independent writes can share a raft index, and must keep their authors.
	type partKey struct {
		table  string
		origin fsm.Origin
	}
	keyOf := func(record fsm.TableRecord) partKey { return partKey{table: record.Table, origin: record.Origin} }
	for _, change := range changes {
		for _, part := range splitRecords(change, keyOf) {
			first := part[0]
			for _, what := range describeRecords(part, now) {
				g.Add(first.Index, screen.FormatWhen(first.Time, now), describeAuthor(first.Origin), first.Table, what+describeWay(first.Origin))
			}
		}
	}
	if c.filter.Table != "" {
		g.DropColumns("TABLE")
	}
	return g
}

// describeAuthor names the token or the user that has made a change, or else the node on which it was made.
func describeAuthor(origin fsm.Origin) string {
	if origin.Node == "" {
		return screen.TextOrDash(origin.Author())
	}
	if _, isEdit := origin.EditedFile(); isEdit {
		return "on " + origin.Node
	}
	return cmp.Or(origin.Author(), "on "+origin.Node)
}

// describeWay returns the end of a row for a change that was not simply made with a command, the API or the console.
func describeWay(origin fsm.Origin) string {
	if path, isEdit := origin.EditedFile(); isEdit {
		return " (edit of " + path + ")"
	}
	return map[fsm.Way]string{
		fsm.WayApply:      " (apply)",
		fsm.WayExpiry:     " (expired or evicted)",
		fsm.WayImport:     " (import)",
		fsm.WayProxywrite: " (by Postfix)",
		fsm.WayRestore:    " (restore)",
		fsm.WayServer:     " (sync from the source)",
		fsm.WayUndo:       " (undo)",
		fsm.WayWatchFile:  " (watched file)",
	}[origin.Way]
}

// describeRecords returns the rows for what one change has done to one table.
func describeRecords(records []fsm.TableRecord, now time.Time) []string {
	if len(records) > maxListedEntries && !dict.IsReserved(records[0].Table) {
		return []string{countRecords(records)}
	}
	var rows []string
	for _, record := range slices.Backward(records) {
		rows = append(rows, describeRecord(record, now))
	}
	return rows
}

func describeRecord(record fsm.TableRecord, now time.Time) string {
	if record.Old != nil || record.New != nil {
		return describeEntryChange(record.Change, now)
	}
	counts := describe.EntryCounts{Added: record.Added, Changed: record.Changed, Removed: record.Removed}
	if counts != (describe.EntryCounts{}) {
		return "entries: " + counts.String()
	}
	key := screen.FormatField(record.Key)
	if record.Table == dict.TokenTable {
		key = "the token " + key
	}
	// The record is about a whole table, or about an entry whose value is secret, such as a token.
	switch record.Op {
	case "create":
		return "created the table"
	case "replace":
		return "saved a new version of the table"
	case "rename":
		return "renamed the table"
	case "drop":
		return "dropped the table"
	case "delete":
		return "deleted " + key
	default:
		return "created or changed " + key
	}
}

func countRecords(records []fsm.TableRecord) string {
	var counts describe.EntryCounts
	for _, record := range records {
		switch {
		case record.Old == nil:
			counts.Added++
		case record.New == nil:
			counts.Removed++
		default:
			counts.Changed++
		}
	}
	return "entries: " + counts.String()
}
