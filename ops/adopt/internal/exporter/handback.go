package exporter

// "adopt --watch" makes Postfix read the file of a migrated table again, so that file must first get the changes of the raft table. After
// "postraft put virtual ann 2", for example, the line "ann 1" in /etc/postfix/virtual becomes "ann 2". This write is called a hand-back:
//
//  1. Choose the entries. They are the permanent values, and the temporary ones without which mail would be rejected; see temporary.go.
//  2. Back up the source file and its database, and replace them. This step is that of a revert, for a single table.
//  3. Read the result through Postfix, and compare it with the entries.
//
// Invariant: the file keeps its comments, because people are going to edit it. If it cannot be edited in place, a revert generates a new
// file, but a hand-back fails in step 1.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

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

// HandBack writes the permanent values of a raft table and the kept entries into the source file of its original, and builds the database.
// It returns messages for the operator, which say where the previous files are saved.
func HandBack(ctx context.Context, p *plan.Plan, original Original, table *fsm.Table, kept []load.KeptEntry) ([]string, error) {
	entries, err := entriesToHandBack(original, table, kept)
	if err != nil {
		return nil, err
	}
	wanted := &contents{name: original.RaftTable, table: table, entries: entries, notes: map[string]string{}}
	for _, entry := range kept {
		wanted.notes[entry.Key] = load.TemporaryComment(entry.Note, entry.End)
	}
	export, target := newSingleExport(p, original, wanted)

	// The format and the permissions of the new files depend on the present ones. compareEntries stores those facts in export and target.
	if err := export.compareEntries(ctx, target); err != nil {
		return nil, err
	}
	if err := export.replaceFiles(ctx, target, p.Settings.Dir()); err != nil {
		return nil, err
	}

	written, err := load.Table(ctx, export.postfix, original.Name, p.Settings.UTF8())
	if err != nil {
		return target.Notes, fmt.Errorf("%s was written, but cannot be read: %w", original.Name, err)
	}
	return target.Notes, checkHandedBack(original.Name, written, wanted)
}

// entriesToHandBack returns the entries that a file must get. It fails if the file cannot be edited in place to have them.
func entriesToHandBack(original Original, table *fsm.Table, kept []load.KeptEntry) (*packed.Table, error) {
	fileText, err := os.ReadFile(original.Name.Map)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	entries := load.WithKeptEntries(table.Permanent(), kept)

	// The entries of a pattern table are the lines of its file, so they must include the comments.
	if dict.IsPattern(table.Type) {
		tableText := pattern.Text(entries.All())
		merged := withComments(string(tableText), string(fileText))
		return packed.Build(pattern.Entries([]byte(merged)))
	}

	// This edit is only a dry run.
	format := dict.SourceOptions{Verbatim: true, NoUTF8: table.Settings.NoUTF8, Aliases: original.IsAliasFile}
	if _, err := editText(fileText, format, entries, nil); err != nil {
		return nil, api.Errorf(api.BadData, "edit %s: %v", original.Name.Map, err).
			Advise("correct the file or the entry, and repeat the command; to compare them, run: postraft table diff %s FILE", original.RaftTable)
	}
	return entries, nil
}

// newSingleExport returns an Export that writes the wanted contents to one original, and the table to pass to its methods. The Export has
// no copy of the cluster's state, because the contents are already chosen.
func newSingleExport(p *plan.Plan, original Original, wanted *contents) (*Export, *plan.Table) {
	target := &plan.Table{
		Name:        original.Name,
		RaftTable:   original.RaftTable,
		IsAliasFile: original.IsAliasFile,
		Uses:        usesInPlan(p, original.Name), // They say whether a new file must be private.
	}
	export := newExport(&plan.Revert{Baseline: p.Baseline}, postcmd.Commands(p.Settings.Dir()))
	export.contents[target] = wanted
	return export, target
}

// usesInPlan returns the places in which the configuration of Postfix mentions a table.
func usesInPlan(p *plan.Plan, name dict.Name) []*plan.Use {
	for _, t := range p.Tables {
		if t.Name == name {
			return t.Uses
		}
	}
	return nil
}

// checkHandedBack returns an error unless a table that was just written has the wanted entries.
func checkHandedBack(name dict.Name, written *load.Source, wanted *contents) error {
	differences, err := wanted.differences(written)
	if err != nil {
		return err
	}
	if len(differences) > 0 {
		return api.Errorf(api.BadData, "%s was written, but differs from the raft table in %q", name, differences[0].Key).
			Advise("change that entry, which the file format cannot represent, and repeat the command")
	}
	return nil
}
