package adopt

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// This file deals with the original files after the migration. The agent notices when somebody edits one, and a repeated migration
// carries only that edit over to the raft table; see adopted.Edit.

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A generator
// such as a list manager keeps writing its file, which Postfix then no longer reads.
//
// The migration does not depend on the warning, so a failure only adds a note to the tables.
func (p *Plan) RecordFiles(ctx context.Context, agent *client.Client) {
	var files []api.AdoptedFile
	byName := map[string]*Table{}
	for _, t := range p.Verified() {
		if t.Source != nil && t.Source.Kind != SourceServer {
			files = append(files, adoptedFile(t))
			byName[t.Raft] = t
		}
	}
	if len(files) == 0 {
		return
	}

	failures, err := agent.RecordAdoptedFiles(ctx, files)
	for name, t := range byName {
		why := failures[name]
		if api.HasKind(err, api.Usage) {
			why = "it runs an earlier version"
		} else if err != nil {
			why = api.Classify(err).Text
		}
		if why != "" {
			t.Notes = append(t.Notes, fmt.Sprintf("the agent will not warn if the file changes later: %s", why))
		}
	}
}

// adoptedFile describes the text of a table, or its database if there is no text.
func adoptedFile(t *Table) api.AdoptedFile {
	file := api.AdoptedFile{
		Table:  t.Raft,
		Path:   t.Name.Map,
		Type:   t.Source.Type,
		NoUTF8: t.Source.noUTF8,
		Digest: packed.DigestOf(t.Source.all).String(),
	}
	if t.Source.Aliases {
		file.Type = dict.TypeAliases
	}
	if _, err := os.Stat(t.Name.Map); err != nil {
		file.Path = t.Source.File
		file.Database = t.Name.String()
	}
	return file
}

const (
	// mergeAttempts limits how often an edit is merged again because others have changed the table meanwhile.
	mergeAttempts = 5

	maxShownKeys = 10
)

// A fileEdit is an edit of an original file that its raft table lacks.
type fileEdit struct {
	adopted.Edit
	file api.AdoptedFile
}

// addFileEdits adds the edits of original files that a plan carries over to their tables. --keep wants the tables as they are.
func (r *Relay) addFileEdits(ctx context.Context, plan *Plan, steps *Steps) error {
	if plan.Options.Keep {
		return nil
	}
	r.askForCheck(ctx)
	store := adopted.Store(r.agent.DataDir)
	originals, err := store.Originals()
	if err != nil {
		steps.Warnings = append(steps.Warnings, fmt.Sprintf("the original files were not checked for edits: %v", err))
	}
	for _, o := range originals {
		if !o.IsEdited || !plan.Options.Repair && !steps.change.record.Uses(o.Table) {
			continue
		}
		entries, err := r.readOriginal(ctx, o.AdoptedFile)
		if err != nil {
			steps.Warnings = append(steps.Warnings, fmt.Sprintf("the edit of %s cannot be carried over: %v", o.Path, err))
			continue
		}
		if entries.Len() == 0 {
			steps.Warnings = append(steps.Warnings, o.Path+" has no entries, which is not carried over; if it is no longer in use, rename it")
			continue
		}
		e := fileEdit{Edit: adopted.Edit{Base: store.Base(o), File: entries}, file: o.AdoptedFile}
		table, err := r.fetchTable(ctx, o.Table)
		if err != nil {
			return err
		}
		steps.fileEdits = append(steps.fileEdits, e)
		steps.FileEdits = append(steps.FileEdits, e.describe(e.ApplyTo(table))...)
	}
	return nil
}

// askForCheck makes the agent compare the relay with its migration now. If that fails, the agent does it by itself within seconds.
func (r *Relay) askForCheck(ctx context.Context) {
	if r.agent.unreachable == nil {
		r.config.Agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{})
	}
}

func (r *Relay) readOriginal(ctx context.Context, file api.AdoptedFile) (*packed.Table, error) {
	if file.Database == "" {
		return adopted.ReadEntries(file)
	}
	name, err := dict.ParseName(file.Database)
	if err != nil {
		return nil, err
	}
	source, err := loadFixed(ctx, r.postfix, name, !file.NoUTF8)
	if err != nil {
		return nil, err
	}
	return packed.Build(source.all)
}

func (r *Relay) fetchTable(ctx context.Context, name string) (*fsm.Table, error) {
	state, err := fetchState(ctx, r.config.Agent.WithTimeout(transferTimeout))
	if err != nil {
		return nil, err
	}
	table, exists := state.Table(name)
	if !exists {
		return nil, api.Errorf(api.NoTable, "the raft table %s was dropped meanwhile", name).Advise("run the command again")
	}
	return table, nil
}

// describe returns lines that say what the edit does to its table.
func (e fileEdit) describe(m adopted.Merge) []string {
	lines := []string{fmt.Sprintf("%s to the raft table %s: %s", e.file.Path, e.file.Table, m.Counts())}
	list := func(label string, keys []string) {
		if len(keys) > 0 {
			lines = append(lines, fmt.Sprintf("    %s: %s", label, abridge(keys)))
		}
	}
	list("added", m.Added)
	list("changed", m.Changed)
	list("deleted", m.Deleted)
	list("NOT carried over, because the table has a change of its own (to overwrite it, use put or delete)", m.Conflicts)
	if e.Base == nil {
		lines = append(lines, "    the earlier content of the file is unknown, so all that the table lacks is added, and nothing is deleted")
	}
	return lines
}

// abridge quotes the first of some keys, and counts the others.
func abridge(keys []string) string {
	var quoted []string
	for _, key := range keys[:min(len(keys), maxShownKeys)] {
		quoted = append(quoted, strconv.Quote(key))
	}
	if len(keys) > maxShownKeys {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(keys)-maxShownKeys))
	}
	return strings.Join(quoted, ", ")
}

// carryOver commits the edits, and returns the first failure. The guards of an ordinary import apply, such as the removal limit.
func (r *Relay) carryOver(ctx context.Context, edits []fileEdit) error {
	var failure error
	for _, e := range edits {
		r.config.OnStage("carry over the edit of " + e.file.Path)
		err := r.commitEdit(ctx, e)
		for attempt := 1; api.HasKind(err, api.Changed) && attempt < mergeAttempts; attempt++ {
			err = r.commitEdit(ctx, e)
		}
		if err != nil && failure == nil {
			cause := api.Classify(err)
			failure = api.Errorf(cause.Kind, "the configuration is in order, but the edit of %s was not carried over: %s", e.file.Path, cause.Text).
				Advise("fix the cause and repeat the command, make the change with put and delete, or rename the file to discard the edit")
		}
	}
	return failure
}

// commitEdit merges an edit into the current version of its table, and then makes the edited file the base.
func (r *Relay) commitEdit(ctx context.Context, e fileEdit) error {
	table, err := r.fetchTable(ctx, e.file.Table)
	if err != nil {
		return err
	}
	agent := r.config.Agent.WithTimeout(transferTimeout)
	options := tables.ImportOptions{Type: table.Type, IfDigest: table.ContentDigest().String()}
	if _, err := agent.Import(ctx, e.file.Table, options, e.ApplyTo(table).Entries.All()); err != nil {
		return err
	}
	e.file.Digest = e.File.Digest().String()
	_, err = agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{e.file})
	return err
}
