package exporter

// "adopt --watch" can hand a migrated table back to its file; package importer decides that. The file is written as in a revert, with two
// differences. It gets neither notes nor temporary entries, because the raft table keeps those. And it is never generated afresh, because
// people are going to edit it, and need its comments.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// An Original is a table that a raft table has replaced.
type Original struct {
	Name        dict.Name // such as hash:/etc/postfix/virtual
	RaftTable   string
	IsAliasFile bool // it has the format of aliases(5)
}

// HandBack writes the permanent values of a raft table into the text of its original, and builds the database. It saves the previous files,
// and returns notes that say where.
func HandBack(ctx context.Context, p *plan.Plan, original Original, table *fsm.Table) (notes []string, err error) {
	t := &plan.Table{Name: original.Name, RaftTable: original.RaftTable, IsAliasFile: original.IsAliasFile}
	if i := slices.IndexFunc(p.Tables, func(planned *plan.Table) bool { return planned.Name == t.Name }); i >= 0 {
		t.Uses = p.Tables[i].Uses // They say whether a new file must be private.
	}
	entries, err := entriesToHandBack(t, table)
	if err != nil {
		return nil, err
	}
	e := &Export{
		revert:           &plan.Revert{Baseline: p.Baseline},
		postfix:          postcmd.Commands(p.Settings.Dir()),
		contents:         map[*plan.Table]*contents{t: {name: t.RaftTable, table: table, entries: entries}},
		hasEntriesOnDisk: map[*plan.Table]bool{},
	}
	if err := e.compareEntries(ctx, t); err != nil {
		return nil, err
	}
	databaseType, err := e.postfix.DatabaseType(ctx, t.Name)
	if err != nil {
		return nil, err
	}
	if err := e.backUpFiles(t, dict.DatabaseSuffix(databaseType)); err != nil {
		return nil, err
	}
	if err := e.writeFiles(ctx, t, dict.DatabaseSuffix(databaseType), p.Settings.Dir()); err != nil {
		return nil, err
	}
	return t.Notes, e.checkHandedBack(ctx, t)
}

// entriesToHandBack returns what the file of a table gets. It fails if the text cannot be edited to have those entries.
func entriesToHandBack(t *plan.Table, table *fsm.Table) (*packed.Table, error) {
	text, err := os.ReadFile(t.Name.Map)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	entries := table.Permanent()
	if dict.IsPattern(table.Type) {
		return packed.Build(pattern.Entries([]byte(withComments(string(pattern.Text(entries.All())), string(text)))))
	}
	format := dict.SourceOptions{Verbatim: true, NoUTF8: table.Settings.NoUTF8, Aliases: t.IsAliasFile}
	if _, err := editText(text, format, entries, nil); err != nil {
		return nil, api.Errorf(api.BadData, "edit %s: %v", t.Name.Map, err).
			Advise("correct the file or the entry, and repeat the command; to compare them, run: postraft table diff %s FILE", t.RaftTable)
	}
	return entries, nil
}

// withComments returns the lines of a pattern table, with those comments of its file that they lack. Each goes above the next line of the
// file that the table still has.
func withComments(table, file string) string {
	tableLines := slices.Collect(strings.Lines(table))
	isInTable := map[string]bool{}
	for _, line := range tableLines {
		isInTable[strings.TrimSpace(line)] = true
	}

	commentsAbove := map[string]string{}
	var pending string
	for line := range strings.Lines(file) {
		trimmed := strings.TrimSpace(line)
		if trimmed != "" && isInTable[trimmed] {
			commentsAbove[trimmed] += pending
			pending = ""
		} else if strings.HasPrefix(trimmed, "#") {
			pending += strings.TrimSuffix(line, "\n") + "\n"
		}
	}

	var merged strings.Builder
	for _, line := range tableLines {
		trimmed := strings.TrimSpace(line)
		merged.WriteString(commentsAbove[trimmed] + line)
		delete(commentsAbove, trimmed) // A line such as "endif" may be repeated.
	}
	return merged.String() + pending
}

// checkHandedBack returns an error unless Postfix finds the wanted entries in a table that was just written.
func (e *Export) checkHandedBack(ctx context.Context, t *plan.Table) error {
	written, err := load.Table(ctx, e.postfix, t.Name, e.revert.Settings.UTF8())
	if err != nil {
		return fmt.Errorf("%s was written, but cannot be read: %w", t.Name, err)
	}
	differences, err := e.contents[t].differences(written)
	if err != nil {
		return err
	}
	if len(differences) > 0 {
		return api.Errorf(api.BadData, "%s was written, but differs from the raft table in %q", t.Name, differences[0].Key).
			Advise("change that entry, which the file format cannot represent, and repeat the command")
	}
	return nil
}
