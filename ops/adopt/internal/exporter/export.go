// Package exporter writes raft tables back to Postfix's own files when a migration is reverted (adopt --leave).
//
// The original of a raft table is the table that it has replaced, such as hash:/etc/postfix/virtual for "virtual". It lacks all changes
// since the migration, and is brought up to date in three steps:
//
//  1. Prepare decides what each file must contain, and whether it already does. It also tests the tables on servers.
//  2. Write backs up the files that differ, writes them, and reads them again through Postfix.
//  3. Verify looks up keys in them.
//
// Only then may Postfix be switched to them. Each step stores its results in the plan's tables, from which they are printed.
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package exporter

import (
	"context"
	"errors"
	"fmt"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// An Export brings the original tables of a revert up to date.
type Export struct {
	revert  *plan.Revert
	postfix postcmd.Postfix

	// cluster has the raft tables, in the most recent state that this host can get.
	cluster lastState

	// originals has what the agent knows about the file that each raft table has replaced. A revert with --name writes another file.
	originals map[string]adoptedfile.Original

	files    []*plan.Table             // the originals that get entries, which excludes caches and tables on servers
	contents map[*plan.Table]*contents // what each of those must contain

	// hasEntriesOnDisk is true for each of those whose files have an entry before the export.
	hasEntriesOnDisk map[*plan.Table]bool
}

func newExport(revert *plan.Revert, postfix postcmd.Postfix) *Export {
	e := &Export{
		revert:           revert,
		postfix:          postfix,
		originals:        map[string]adoptedfile.Original{},
		contents:         map[*plan.Table]*contents{},
		hasEntriesOnDisk: map[*plan.Table]bool{},
	}
	originals, _ := e.store().Originals() // A revert must also work if the agent has lost its data.
	for _, original := range originals {
		e.originals[original.Table] = original
	}
	return e
}

// Prepare reads the raft tables, sets the State of each original file, and sets the Check of each table on a server. It changes
// nothing, and needs neither quorum nor a running agent.
func Prepare(ctx context.Context, revert *plan.Revert, postfix postcmd.Postfix, agent *client.Client) (*Export, error) {
	e := newExport(revert, postfix)
	var onServers []*plan.Table
	for _, t := range revert.Tables {
		if load.IsServerTable(t.Name) {
			onServers = append(onServers, t)
		} else if !t.SkipsEntries {
			e.files = append(e.files, t)
		}
	}
	if len(e.files)+len(onServers)+len(revert.LastTables) == 0 {
		return e, nil
	}

	var err error
	e.cluster, err = readLastState(ctx, revert.Observed, agent)
	if len(e.files) > 0 { // Only files need the raft tables. A server can be tested without them.
		if err != nil {
			return nil, err
		}
		revert.StaleWarning = e.cluster.warning
	}
	if err := e.checkLastTables(); err != nil {
		return nil, err
	}
	for _, t := range e.files {
		if err := e.chooseContents(ctx, t); err != nil {
			return nil, err
		}
		if err := e.compareFile(ctx, t); err != nil {
			return nil, err
		}
		e.adviseOnOtherWriter(t)
	}
	for _, t := range onServers {
		e.testServer(ctx, t)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return e, nil
}

// checkLastTables returns an error if a last table, which the revert removes from main.cf, is known to have entries.
func (e *Export) checkLastTables() error {
	if e.cluster.State == nil {
		return nil
	}
	for _, name := range e.revert.LastTables {
		table, exists := e.cluster.Table(name)
		if !exists {
			continue
		}
		if err := e.revert.CheckLastTableEmpty(name, table.Len()); err != nil {
			return err
		}
	}
	return nil
}

// Write writes the entries of the raft tables to the files of the original tables. It keeps the old files under other names.
// Postfix does not use the original tables yet, so a Write that fails can be repeated.
func (e *Export) Write(ctx context.Context, configDir string) error {
	for _, t := range e.files {
		if isUpToDate(t) {
			continue
		}
		if err := e.replaceFiles(ctx, t, configDir); err != nil {
			return err
		}
	}

	// Two tables may share one text, so none is checked before all are written.
	for _, t := range e.files {
		err := e.checkWritten(ctx, t)
		if err == nil {
			continue
		}
		if !e.revert.Options.Force {
			return err
		}
		t.Check = verify.FailedCheck(errors.New(api.Classify(err).Text))
	}
	return nil
}

// replaceFiles saves a copy of the text and the database of a table, and then writes both.
func (e *Export) replaceFiles(ctx context.Context, t *plan.Table, configDir string) error {
	databaseType, err := e.postfix.DatabaseType(ctx, t.Name)
	if err != nil {
		return err
	}
	databaseSuffix := dict.DatabaseSuffix(databaseType)
	if err := e.backUpFiles(t, databaseSuffix); err != nil {
		return err
	}
	// A revert is the way out of an emergency, so it continues if the agent's disk fails.
	if err := e.store().AnnounceOwnWrite(t.RaftTable); err != nil {
		t.AddNote(fmt.Sprintf("the agent may merge the written file as an edit, and so make its temporary entries permanent: %v", err))
	}
	return e.writeFiles(ctx, t, databaseSuffix, configDir)
}

// isUpToDate reports whether the files of a table need not be written.
func isUpToDate(t *plan.Table) bool {
	return t.State == plan.Equal && t.MissingNotes == 0
}

// Verify sets the Check of each original table that has its entries, by looking up keys as Postfix will.
func (e *Export) Verify(ctx context.Context) error {
	all := plan.SourcesOf(e.revert.Tables)
	for _, t := range e.files {
		if t.State != plan.Equal {
			continue
		}
		expected := func(keys []string) ([]load.Answer, error) {
			return e.contents[t].lookup(keys, e.revert.Settings.UTF8())
		}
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

// LateChanges returns a note for each raft table that has changed since its files were written.
func (e *Export) LateChanges(ctx context.Context, agent *client.Client) (notes []string) {
	if e.cluster.warning != "" {
		return nil // The cluster cannot be asked, and the operator has been warned.
	}
	for _, t := range e.files {
		info, err := agent.Table(ctx, t.RaftTable)
		if err != nil || info.Digest != e.contents[t].table.ContentDigest().String() {
			notes = append(notes, fmt.Sprintf("the raft table %s may have changed during the switch; see: postraft table diff %[1]s %s",
				t.RaftTable, tablefile.ShellQuote(t.Name.Map)))
		}
	}
	return notes
}
