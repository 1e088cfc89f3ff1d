// Package exporter brings the original tables up to date for the way back. They lack all changes since the migration.
//
//  1. Prepare decides what each file must contain, and whether it already does. It also tests the tables on servers.
//  2. Write backs up the files that differ, writes them, and reads them again through Postfix.
//  3. Verify looks up keys in them.
//
// Only then may Postfix be switched to them.
package exporter

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
	"postraft/proxy"
)

// An Export brings the original tables of a plan for the way back up to date.
type Export struct {
	plan     *plan.Plan
	postfix  proxy.Postfix
	last     lastState
	files    []*plan.Table // the tables that get entries, which excludes caches and tables on servers
	contents map[*plan.Table]*contents
}

// Prepare reads the raft tables, sets the State of each original file, and sets the Check of each table on a server. It changes
// nothing, and needs neither quorum nor a running agent.
func Prepare(ctx context.Context, p *plan.Plan, postfix proxy.Postfix, agent *client.Client) (*Export, error) {
	e := &Export{plan: p, postfix: postfix, contents: map[*plan.Table]*contents{}}
	var onServers []*plan.Table
	for _, t := range p.Tables {
		if load.IsServerTable(t.Name) {
			onServers = append(onServers, t)
		} else if !t.SkipsEntries {
			e.files = append(e.files, t)
		}
	}
	if len(e.files)+len(onServers) == 0 {
		return e, nil
	}

	// A server can be tested without the raft tables.
	var err error
	e.last, err = readLastState(ctx, p.Observed, agent)
	if err != nil && len(e.files) > 0 {
		return nil, err
	}
	if len(e.files) > 0 {
		p.WayBack.StaleWarning = e.last.warning
	}
	for _, t := range e.files {
		if err := e.chooseContents(ctx, t); err != nil {
			return nil, err
		}
		if err := e.compareFile(ctx, t); err != nil {
			return nil, err
		}
	}
	for _, t := range onServers {
		e.testServer(ctx, t)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return e, nil
}

// Write writes the entries of the raft tables to the files of the original tables. It keeps the old files under other names.
// Postfix does not use the original tables yet, so a Write that fails can be repeated.
func (e *Export) Write(ctx context.Context, configDir string) error {
	for _, t := range e.files {
		if t.State == plan.Equal && t.MissingNotes == 0 {
			continue
		}
		if err := e.backUpFiles(ctx, t); err != nil {
			return err
		}
		if err := e.writeFiles(ctx, t, configDir); err != nil {
			return err
		}
	}

	// Two tables may share one text, so none is checked before all are written.
	for _, t := range e.files {
		err := e.checkWritten(ctx, t)
		if err != nil && !e.plan.Options.Force {
			return err
		}
		if err != nil {
			t.Check = verify.FailedCheck(errors.New(api.Classify(err).Text))
		}
	}
	return nil
}

// Verify sets the Check of each original table that has its entries, by looking up keys as Postfix will.
func (e *Export) Verify(ctx context.Context) error {
	all := e.plan.Sources()
	for _, t := range e.files {
		if t.State != plan.Equal {
			continue
		}
		expected := func(keys []string) ([]load.Answer, error) { return e.contents[t].lookup(keys, e.plan.Baseline.UTF8()) }
		check, err := verify.Compare(t.Source, all, verify.AskOriginal(ctx, t.Source, e.postfix, t.Name.String()), expected)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			check = verify.FailedCheck(err)
		}
		t.Check = check
	}
	return nil
}

// chooseContents decides what the files of an original table get.
func (e *Export) chooseContents(ctx context.Context, t *plan.Table) error {
	table, exists := e.last.Table(t.RaftTable)
	if !exists {
		return api.Errorf(api.BadData, "the raft table %s cannot become %s: it is missing", t.RaftTable, t.Name)
	}
	if (dict.IsPattern(table.Type) || dict.IsPattern(t.Name.Type)) && table.Type != t.Name.Type {
		return api.Errorf(api.BadData, "the raft table %s cannot become %s: it is of a different type", t.RaftTable, t.Name)
	}

	entries := table.Permanent()
	original := e.trackedOriginal(t)
	isInUse := slices.ContainsFunc(e.plan.Reversions, func(r plan.Reversion) bool { return r.Table.Name == t.Name })
	if isInUse {
		entries = e.withEditsInUse(ctx, t, table)
	} else if original.IsEdited {
		t.AddNote("its file has an edit that the raft table lacks, and that stays only in a backup; to keep it, first run --apply --repair")
	}
	e.contents[t] = newContents(t.RaftTable, table, entries)
	if note := e.contents[t].temporaryNote(); note != "" {
		t.AddNote(note)
	}
	return nil
}

// trackedOriginal returns what the agent knows about the file of a table. It is zero if that is nothing, or cannot be read.
func (e *Export) trackedOriginal(t *plan.Table) adopted.Original {
	originals, _ := adopted.Store(e.plan.Observed.AgentDataDir()).Originals()
	for _, o := range originals {
		if o.Table == t.RaftTable && (o.Path == t.Name.Map || o.Database == t.Name.String()) {
			return o
		}
	}
	return adopted.Original{}
}

// withEditsInUse returns the entries for a file that Postfix already reads again. Mail may depend on its edits, so they are kept.
func (e *Export) withEditsInUse(ctx context.Context, t *plan.Table, table *fsm.Table) *packed.Table {
	source, err := load.Table(ctx, e.postfix, t.Name, e.plan.Baseline.UTF8())
	if err != nil {
		return table.Permanent() // Postfix cannot read it either.
	}
	file := new(packed.Table).Edit()
	for key, value := range source.All {
		file.Put(key, value)
	}
	edit := adopted.Edit{Base: adopted.Store(e.plan.Observed.AgentDataDir()).Base(e.trackedOriginal(t)), File: file.Table()}
	return edit.ApplyTo(table).Entries
}

// compareFile compares an original table with the contents that it should get. An alias file that local(8) still reads is never
// overwritten: if it differs, t becomes a new file beside it.
func (e *Export) compareFile(ctx context.Context, t *plan.Table) error {
	if err := e.compareEntries(ctx, t); err != nil {
		return err
	}
	if !e.isAliasFileInUse(t) {
		t.MissingNotes = e.contents[t].countMissingNotes(t.Source)
		return nil
	}
	if t.State == plan.Equal {
		return nil
	}
	// local(8) has continued to read the alias file, which may have got other changes than the raft table. With two files, each
	// parameter keeps its answers.
	t.AddNote(fmt.Sprintf("the alias file %s differs from the raft table, and is left unchanged", t.Name.Map))
	e.plan.Redirect(t, t.Name.Map+".raft")
	return e.compareFile(ctx, t)
}

// compareEntries reads an original table, and sets its Source, State and Counts.
func (e *Export) compareEntries(ctx context.Context, t *plan.Table) error {
	t.Source = nil
	t.State = plan.Differs
	source, err := load.Table(ctx, e.postfix, t.Name, e.plan.Baseline.UTF8())
	if err != nil {
		return nil // Export replaces a file that is missing or unreadable.
	}
	t.IsAliasFile = t.IsAliasFile || source.Aliases
	if source.Kind != load.SourceText && !e.plan.Baseline.IsAliasFile(t.Name) {
		return nil // No text file agrees with the database, so Export writes both.
	}
	differences, err := e.contents[t].differences(source)
	if err != nil {
		return err
	}
	t.Source = source
	t.Counts = e.contents[t].countImport(differences)
	if len(differences) == 0 {
		t.State = plan.Equal
	}
	return nil
}

// isAliasFileInUse reports whether an original table is an alias file that no mirror has replaced.
func (e *Export) isAliasFileInUse(t *plan.Table) bool {
	if t.IsAliasTable() {
		return maincf.Names(e.plan.Baseline.Value("alias_maps"))[t.Name.String()]
	}
	return e.plan.Baseline.IsAliasFile(t.Name)
}

// LateChanges returns a note for each raft table that has changed since its files were written.
func (e *Export) LateChanges(ctx context.Context, agent *client.Client) (notes []string) {
	if e.last.warning != "" {
		return nil // The cluster cannot be asked, and the operator has been warned.
	}
	for _, t := range e.files {
		info, err := agent.Table(ctx, t.RaftTable)
		if err != nil || info.Digest != e.contents[t].table.ContentDigest().String() {
			notes = append(notes, fmt.Sprintf("the raft table %s may have changed during the switch; see: postraft table diff %[1]s %s",
				t.RaftTable, observe.Quote(t.Name.Map)))
		}
	}
	return notes
}
