package importer

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// The agent keeps a copy of each table file as it was migrated. The difference between that copy and the file is the edit. Only the edit
// is merged into the raft table, because an import of the file would undo all changes that were made in the cluster; see adopted.Edit.

// mergeAttempts limits how often an edit is merged again because others have changed the table meanwhile.
const mergeAttempts = 5

// A fileEdit is an edit of an original file that its raft table lacks.
type fileEdit struct {
	adopted.Edit
	file api.AdoptedFile
}

// findFileEdits adds the table files that the agent has found edited.
func (o *OriginalEdits) findFileEdits(ctx context.Context, p *plan.Plan, wanted *adopted.Record) error {
	store := adopted.Store(p.Observed.Agent.DataDir)
	originals, err := store.Originals()
	if err != nil {
		o.Warnings = append(o.Warnings, fmt.Sprintf("the original files were not checked for edits: %v", err))
	}
	for _, original := range originals {
		if !original.IsEdited || !p.Options.Repair && !wanted.UsesTable(original.Table) {
			continue
		}
		entries, err := o.readOriginal(ctx, original.AdoptedFile)
		if err != nil {
			o.Warnings = append(o.Warnings, fmt.Sprintf("the edit of %s cannot be carried over: %v", original.Path, err))
			continue
		}
		if entries.Len() == 0 {
			o.Warnings = append(o.Warnings, original.Path+" has no entries, which is not carried over; if it is no longer in use, rename it")
			continue
		}
		e := fileEdit{Edit: adopted.Edit{Base: store.Base(original), File: entries}, file: original.AdoptedFile}
		table, err := o.fetchTable(ctx, original.Table)
		if err != nil {
			return err
		}
		o.files = append(o.files, e)
		o.Descriptions = append(o.Descriptions, e.describe(e.ApplyTo(table))...)
	}
	return nil
}

func (o *OriginalEdits) readOriginal(ctx context.Context, file api.AdoptedFile) (*packed.Table, error) {
	if file.Database == "" {
		return adopted.ReadEntries(file)
	}
	name, err := dict.ParseName(file.Database)
	if err != nil {
		return nil, err
	}
	source, err := load.Fixed(ctx, o.postfix, name, !file.NoUTF8)
	if err != nil {
		return nil, err
	}
	return packed.Build(source.All)
}

func (o *OriginalEdits) fetchTable(ctx context.Context, name string) (*fsm.Table, error) {
	state, err := load.FetchState(ctx, o.agent)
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
			lines = append(lines, fmt.Sprintf("    %s: %s", label, verify.Abridge(keys)))
		}
	}
	list("added", m.Added)
	list("changed", m.Changed)
	list("deleted", m.Deleted)
	list("NOT carried over, because the table has a change of its own (to overwrite it, use put or delete)", m.Conflicts)
	list("NOT deleted, because the file lacks most of its entries and may have been replaced (to remove them, use delete)", m.Spared)
	if e.Base == nil {
		lines = append(lines, "    the file was recreated, or its earlier content is unknown, so all that the table lacks is added, and nothing is deleted")
	}
	return lines
}

// commitFileEdits commits the edits, and returns the first failure. The guards of an ordinary import apply, such as the removal limit.
func (o *OriginalEdits) commitFileEdits(ctx context.Context, report func(step string)) error {
	var failure error
	for _, e := range o.files {
		report("carry over the edit of " + e.file.Path)
		err := o.commitEdit(ctx, e)
		for attempt := 1; api.HasKind(err, api.Changed) && attempt < mergeAttempts; attempt++ {
			err = o.commitEdit(ctx, e)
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
func (o *OriginalEdits) commitEdit(ctx context.Context, e fileEdit) error {
	table, err := o.fetchTable(ctx, e.file.Table)
	if err != nil {
		return err
	}
	options := tables.ImportOptions{Type: table.Type, IfDigest: table.ContentDigest().String()}
	if _, err := o.agent.Import(ctx, e.file.Table, options, e.ApplyTo(table).Entries.All()); err != nil {
		return err
	}
	e.file.Digest = e.File.Digest().String()
	_, err = o.agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{e.file})
	return err
}
