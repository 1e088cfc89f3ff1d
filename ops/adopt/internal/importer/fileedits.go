package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/migration/adoptedfile"
	"postraft/ops/internal/postfix/localtarget"
	"postraft/ops/tables"
)

// This file carries the edits of a migrated table file over to its raft table, by a three-way merge. The agent keeps a copy of the file
// as it was migrated, which is the base. The difference between the base and the file is the edit:
//
//	base         alice bob
//	file         alice bob carol   (carol was added with an editor)
//	raft table   alice             (bob was deleted in the cluster)
//	result       alice carol
//
// An import of the whole file would instead undo all changes that were made in the cluster. findedits.go decides which edits are merged.

// mergeAttempts limits how often an edit is merged again because others have changed the table meanwhile.
const mergeAttempts = 5

// A fileEdit is an edit of an original file that its raft table lacks.
type fileEdit struct {
	adoptedfile.Edit                 // the entries of the base and of the file
	original         api.AdoptedFile // the path of the file, and the name of its raft table
	nextRecord       fileRecord      // is recorded after the merge

	hasLocalAliases bool // local(8) looks up aliases in the raft table
	allowsCommands  bool // --only names the table, which accepts commands and files in it
	isToBeWatched   bool // --watch makes Postfix read the file again
	replacesTable   bool // the raft table becomes equal to the file, however much that deletes; see republish.go
}

// warnOfKeptEdits names the edited files that --keep leaves out. A hook would otherwise report that all is well.
func (o *OriginalEdits) warnOfKeptEdits(ctx context.Context, p *plan.Plan) {
	if p.Observed.Agent.Err != nil {
		return
	}
	AskForCheck(ctx, o.agent)
	originals, _ := o.store.Originals() // The agent's status has the same warning.
	for _, original := range originals {
		if original.IsEdited && !slices.Contains(p.NewlyWatchedTables, original.Table) {
			o.Warnings = append(o.Warnings, fmt.Sprintf("%s has changes that Postfix does not see, and --keep does not carry them over; "+
				"repeat the command without --keep, and to import all later changes too, add --watch %s", original.Path, original.Table))
		}
	}
}

// addEdit adds an edit of the given raft table, and its description.
func (o *OriginalEdits) addEdit(e fileEdit, table *fsm.Table) {
	o.fileEdits = append(o.fileEdits, e)
	o.Descriptions = append(o.Descriptions, e.describe(table)...)
}

// merge returns what the edit does to its raft table.
func (e fileEdit) merge(table *fsm.Table) adoptedfile.Merge {
	merged := e.ApplyTo(table)
	if e.replacesTable {
		merged.Entries = e.File
		merged.Changed = append(merged.Changed, merged.Conflicts...)
		merged.Deleted = append(merged.Deleted, merged.Spared...)
		merged.Conflicts = nil
		merged.Spared = nil
	}
	return merged
}

// fetchTable returns the current version of a raft table, with its entries.
func fetchTable(ctx context.Context, agent *client.Client, name string) (*fsm.Table, error) {
	state, err := load.FetchState(ctx, agent.WithTimeout(load.TransferTimeout))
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
func (e fileEdit) describe(table *fsm.Table) []string {
	m := e.merge(table)
	if e.needsConsent(table, m) {
		return []string{fmt.Sprintf("%s is NOT carried over, because %v", e.original.Path, errLocalTargets)}
	}
	lines := []string{fmt.Sprintf("%s to the raft table %s: %s", e.original.Path, e.original.Table, m.Counts())}
	list := func(label string, keys []string) {
		if len(keys) > 0 {
			lines = append(lines, fmt.Sprintf("    %s: %s", label, verify.Abridge(keys)))
		}
	}
	list("added", m.Added)
	list("changed", m.Changed)
	list("deleted", m.Deleted)
	list("NOT carried over, because the table has a change of its own (to overwrite it, use put or delete)", m.Conflicts)
	list("NOT deleted, because the file seems to have been replaced (to remove them, use delete)", m.Spared)
	if e.hasLocalAliases {
		list("each of these "+localtarget.Consequence, m.LocalTargets())
	}
	if e.Base == nil {
		lines = append(lines, "    the earlier content of the file is unknown, so all that the table lacks is added, and nothing is deleted")
	}
	return lines
}

// errLocalTargets is why an edit of an alias file is refused; see package localtarget.
var errLocalTargets = api.Errorf(api.BadData, "it now %s", localtarget.Consequence)

// needsConsent reports whether a merge adds the first alias that delivers to a command or a file, without the operator's consent.
func (e fileEdit) needsConsent(table *fsm.Table, m adoptedfile.Merge) bool {
	return e.hasLocalAliases && !e.allowsCommands && localtarget.AreIntroduced(table.Permanent().All(), m.Entries.All())
}

// commitFileEdits commits the edits, and returns the first failure. The guards of an ordinary import apply, such as the removal limit.
func (o *OriginalEdits) commitFileEdits(ctx context.Context, progress Progress) error {
	var failure error
	for _, e := range o.fileEdits {
		progress.OnStep("carry over the edit of " + e.original.Path)
		err := o.commitEdit(ctx, e, progress)
		for attempt := 1; api.HasKind(err, api.Changed) && attempt < mergeAttempts; attempt++ {
			err = o.commitEdit(ctx, e, progress)
		}
		if err != nil && failure == nil {
			cause := api.Classify(err)
			advice := "fix the cause and repeat the command, make the change with put and delete, or rename the file to discard the edit"
			if errors.Is(err, errLocalTargets) {
				advice = "move such aliases to a file that is not migrated, add that to alias_maps, and repeat the command; " +
					"or accept that user with --only " + e.original.Table
			}
			failure = api.Errorf(cause.Kind, "the configuration is in order, but the edit of %s was not carried over: %s", e.original.Path, cause.Text).
				Advise("%s", advice)
		}
	}
	return failure
}

// commitEdit merges an edit into the current version of its table, and then records the new base, so that it is not merged again.
func (o *OriginalEdits) commitEdit(ctx context.Context, e fileEdit, progress Progress) error {
	table, err := fetchTable(ctx, o.agent, e.original.Table)
	if err != nil {
		return err
	}
	merge := e.merge(table)
	if e.needsConsent(table, merge) {
		return errLocalTargets
	}
	options := tables.ImportOptions{Type: table.Type, IfDigest: table.ContentDigest().String(), Force: e.replacesTable}
	result, err := o.agent.Import(ctx, e.original.Table, options, merge.Entries.All())
	if err != nil {
		return err
	}
	if result.Modified() > 0 && progress.OnMerge != nil {
		progress.OnMerge(e.original.Path, result)
	}
	return o.saveAndSend(ctx, e.nextRecord)
}
