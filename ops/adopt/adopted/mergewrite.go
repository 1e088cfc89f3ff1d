package adopted

// This file writes the merges of edited files to the cluster. They are written as an import, so they pass the same guards as the import of a
// watched file, such as the removal limit. A dry run comes first: it finds a mail loop, and spares a refused version from being stored.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/postfix/localtarget"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// overrides lists the safeguards that a write skips. The zero value, which skips none, is for an unattended merge.
type overrides struct {
	limits   bool // the removal limit, and the setting watch_max_change
	loops    bool // the rule against a mail loop on another relay
	owner    bool // the rule that a source or a watched file owns its table
	problems bool // the table's policy to refuse a change with problems
	commands bool // the rule that only an operator adds the first alias to a command
}

// overridesOf returns the overrides for an operator's decision to merge a held version.
func overridesOf(action api.MergeAction) overrides {
	if action == api.MergeRepair {
		return overrides{limits: true, loops: true}
	}
	return overrides{limits: true, loops: true, owner: true, problems: true, commands: true}
}

// writeOrHold writes one merge, and holds its version if that fails.
func (r *round) writeOrHold(ctx context.Context, skip overrides, merge *adoptedfile.Merge) error {
	err := r.write(ctx, skip, merge)
	if err == nil {
		return nil
	}
	hold, isHold := errors.AsType[*adoptedfile.Hold](err)
	if !isHold {
		hold = &adoptedfile.Hold{Reason: api.HeldRefused, Cause: describeFailure(err)}
		if addsFirstCommand(merge) {
			hold.Remedy = "move the aliases to commands and files into a file that is not migrated, and add that to alias_maps"
		}
	}
	merge.Hold(hold)
	return err
}

// addsFirstCommand reports whether a merge gives a table of local aliases its first alias to a command or a file.
func addsFirstCommand(merge *adoptedfile.Merge) bool {
	return merge.File.Type == dict.TypeAliases && localtarget.AreIntroduced(merge.Table.Permanent().All(), merge.Entries().All())
}

// describeFailure returns the cause of a failed write, without the advice that a refusal has for a command.
func describeFailure(err error) string {
	if refusal, isRefusal := errors.AsType[*opresult.Refusal](err); isRefusal {
		return refusal.Text
	}
	return api.Classify(err).Text
}

// write writes some merges as one change, and makes their versions the bases.
func (r *round) write(ctx context.Context, skip overrides, merges ...*adoptedfile.Merge) error {
	problems, err := r.rehearse(ctx, skip, merges)
	if err != nil {
		return err
	}
	for _, merge := range merges {
		if err := r.originals.BeginWrite(merge); err != nil {
			return adoptedfile.HoldUnstored(err)
		}
	}

	// After an error, the next examination finds out whether the write has happened.
	result, err := r.submit(ctx, skip, merges, service.WriteOptions{})
	if err != nil {
		return err
	}
	last := api.LastMerge{Time: r.now(), Problems: problems}
	if result.Changed {
		last.Index = result.Index
	}
	for _, warning := range result.Warnings {
		last.Warnings = append(last.Warnings, warning.String())
	}
	for _, merge := range merges {
		if err := r.originals.FinishWrite(merge, last); err != nil {
			return err
		}
		delete(r.bounceChecks, merge.File.Table)
		r.logMerge(merge.File)
	}
	return nil
}

// rehearse returns the problems that some merges introduce, or the error that keeps them from being written. Unlike the write, a dry run
// takes the time to find all problems.
func (r *round) rehearse(ctx context.Context, skip overrides, merges []*adoptedfile.Merge) (api.Problems, error) {
	for _, merge := range merges {
		if err := r.checkAllowed(skip, merge); err != nil {
			return nil, err
		}
	}
	result, err := r.submit(ctx, skip, merges, service.WriteOptions{DryRun: true, SkipEffects: true})
	if err != nil {
		return nil, err
	}
	if !skip.loops {
		if err := checkNoLoop(result.Review.Problems, r.cluster.Service.Node().Name()); err != nil {
			return nil, err
		}
	}
	return result.Review.Problems, result.Refusal
}

// checkAllowed applies the rules that need no dry run.
func (r *round) checkAllowed(skip overrides, merge *adoptedfile.Merge) error {
	if !skip.owner {
		if err := r.checkOwner(merge.File.Table); err != nil {
			return err
		}
	}
	if skip.limits {
		return nil
	}
	return checkMaxChange(merge, r.settings.MaxChange)
}

// checkOwner returns an error if a source or a watched file fills a table, and would revert a merge.
func (r *round) checkOwner(table string) error {
	owners := r.cluster.Service.Session(auth.Job()).OverwriteWarnings(table)
	if len(owners) == 0 {
		return nil
	}
	return &adoptedfile.Hold{Reason: api.HeldOtherOwner, Cause: owners[0].Text, Remedy: "make the same change there"}
}

// checkMaxChange returns an error if a merge changes or deletes more than a percentage of its table. Zero means no limit.
func checkMaxChange(merge *adoptedfile.Merge, percent float64) error {
	if percent == 0 {
		return nil
	}
	changes := merge.Changes()
	return api.CheckChangeLimit(percent, merge.Table.Permanent().Len(), len(changes.Changed), len(changes.Deleted))
}

// checkNoLoop returns an error if a change tells another relay to send mail to itself. Such an edit is a detour for this relay alone.
func checkNoLoop(problems api.Problems, ownNode string) error {
	for _, problem := range problems {
		others := slices.DeleteFunc(slices.Clone(problem.NodeNames()), func(node string) bool { return node == ownNode })
		if problem.IsLoop && len(others) > 0 {
			return &adoptedfile.Hold{
				Reason: api.HeldLoop,
				Cause:  fmt.Sprintf("the mail for %s would loop on %s", problem.Key, strings.Join(others, " and ")),
				Remedy: "put a route for this relay alone into a file that is not migrated, and list that first in main.cf",
			}
		}
	}
	return nil
}

// submit passes some merges to the write path. options has only what distinguishes a dry run.
func (r *round) submit(ctx context.Context, skip overrides, merges []*adoptedfile.Merge,
	options service.WriteOptions) (service.Result, error) {
	var operation tables.ImportTables
	var paths []string
	for _, merge := range merges {
		operation.Imports = append(operation.Imports, importOf(merge, skip))
		paths = append(paths, merge.File.Path)
	}
	author := fsm.EditAuthor(strings.Join(paths, " and "))
	caller := auth.JobNamed(author)
	if skip.commands {
		caller = auth.OperatorNamed(author)
	}
	options.IsEdit = true
	options.OverrideSource = skip.owner
	options.AcceptProblems = skip.problems
	return r.cluster.Service.Session(caller).Submit(ctx, &operation, options)
}

// importOf returns the import that gives a table its merged entries, on the condition that the table is still as the merge has found it.
func importOf(merge *adoptedfile.Merge, skip overrides) *tables.ImportTable {
	before := merge.Table.Permanent()

	// The removal limit refuses to delete all entries of a table, but one lost key is an ordinary edit.
	hasOneEntry := filemerge.KeysOf(merge.Table.Type, before).Len() == 1
	options := tables.ImportOptions{
		Type:     merge.Table.Type,
		IfDigest: before.Digest().String(),
		Force:    skip.limits || hasOneEntry,

		// With WayImport, the first "postraft apply" would take this table for the content of a file, and delete the entries that
		// people have put.
		Way: fsm.WayMerge,
	}
	return &tables.ImportTable{Table: merge.File.Table, Options: options, Content: merge.Entries()}
}

func (r *round) logMerge(f *adoptedfile.TrackedFile) {
	last := f.Report.Last
	r.config.Logger.Info("edit merged", "file", f.Path, "table", f.Table,
		"added", last.AddedCount, "changed", last.ChangedCount, "removed", last.DeletedCount, "index", last.Index)
}
