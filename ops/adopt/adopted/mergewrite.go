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
)

// A holdError is a failed write for which this package knows the reason of the hold. See api.HeldVersion for its fields.
type holdError struct {
	reason api.HoldReason
	cause  string
	remedy string
}

func (e *holdError) Error() string { return e.cause }

// writeOrHold writes one merge, and holds its version if that fails.
func (r *round) writeOrHold(ctx context.Context, action api.MergeAction, merge *adoptedfile.Merge) error {
	err := r.write(ctx, action, merge)
	if err == nil || merge.File.Held != nil {
		return err
	}
	if hold, isHold := errors.AsType[*holdError](err); isHold {
		merge.Hold(hold.reason, hold.cause, hold.remedy)
		return err
	}
	remedy := ""
	if merge.File.Type == dict.TypeAliases && localtarget.AreIntroduced(merge.Table.Permanent().All(), merge.Entries().All()) {
		remedy = "move the aliases to commands and files into a file that is not migrated, and add that to alias_maps"
	}
	merge.Hold(api.HeldRefused, describeFailure(err), remedy)
	return err
}

// describeFailure returns the cause of a failed write, without the advice that a refusal has for a command.
func describeFailure(err error) string {
	if refusal, isRefusal := errors.AsType[*tables.Refusal](err); isRefusal {
		return refusal.Text
	}
	return api.Classify(err).Text
}

// write writes some merges as one change, and makes their versions the bases.
func (r *round) write(ctx context.Context, action api.MergeAction, merges ...*adoptedfile.Merge) error {
	problems, err := r.rehearse(ctx, action, merges)
	if err != nil {
		return err
	}
	for _, merge := range merges {
		if err := r.originals.BeginWrite(merge); err != nil {
			return err
		}
	}

	// After an error, the next examination finds out whether the write has happened.
	result, err := r.submit(ctx, action, merges, service.WriteOptions{})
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
		r.rebased = append(r.rebased, merge.File.Table)
		delete(r.bounceChecks, merge.File.Table)
		r.logMerge(merge.File)
	}
	return nil
}

// rehearse returns the problems that some merges introduce, or the error that keeps them from being written. Unlike the write, a dry run
// takes the time to find all problems.
func (r *round) rehearse(ctx context.Context, action api.MergeAction, merges []*adoptedfile.Merge) (api.Problems, error) {
	for _, merge := range merges {
		if err := r.checkAllowed(action, merge); err != nil {
			return nil, err
		}
	}
	result, err := r.submit(ctx, action, merges, service.WriteOptions{DryRun: true, SkipEffects: true})
	if err != nil {
		return nil, err
	}
	if action == api.MergeNothing {
		if err := checkNoLoop(result.Review.Problems, r.cluster.Service.Node().Name()); err != nil {
			return nil, err
		}
	}
	return result.Review.Problems, result.Refusal
}

// checkAllowed applies the rules that need no dry run.
func (r *round) checkAllowed(action api.MergeAction, merge *adoptedfile.Merge) error {
	if action == api.MergeForce {
		return nil
	}
	if err := r.checkOwner(merge.File.Table); err != nil {
		return err
	}
	if action == api.MergeRepair {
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
	return &holdError{reason: api.HeldOtherOwner, cause: owners[0].Text, remedy: "make the same change there"}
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
			return &holdError{
				reason: api.HeldLoop,
				cause:  fmt.Sprintf("the mail for %s would loop on %s", problem.Key, strings.Join(others, " and ")),
				remedy: "put a route for this relay alone into a file that is not migrated, and list that first in main.cf",
			}
		}
	}
	return nil
}

// submit passes some merges to the write path. options has only what distinguishes a dry run.
func (r *round) submit(ctx context.Context, action api.MergeAction, merges []*adoptedfile.Merge,
	options service.WriteOptions) (service.Result, error) {
	var operation tables.ImportTables
	var paths []string
	for _, merge := range merges {
		operation.Imports = append(operation.Imports, importOf(merge, action))
		paths = append(paths, merge.File.Path)
	}
	author := fsm.EditAuthor(strings.Join(paths, " and "))
	caller := auth.JobNamed(author)
	options.IsEdit = true
	if action == api.MergeForce {
		caller = auth.OperatorNamed(author) // Only an operator may add the first alias to a command.
		options.OverrideSource = true
		options.AcceptProblems = true
	}
	return r.cluster.Service.Session(caller).Submit(ctx, &operation, options)
}

// importOf returns the import that gives a table its merged entries, on the condition that the table is still as the merge has found it.
func importOf(merge *adoptedfile.Merge, action api.MergeAction) *tables.ImportTable {
	before := merge.Table.Permanent()

	// The removal limit refuses to delete all entries of a table, but one lost key is an ordinary edit.
	hasOneEntry := filemerge.KeysOf(merge.Table.Type, before).Len() == 1
	options := tables.ImportOptions{
		Type:     merge.Table.Type,
		IfDigest: before.Digest().String(),
		Force:    action != api.MergeNothing || hasOneEntry,

		// The history must record a merge. The first "postraft apply" takes the last plain import for its base, and would delete the
		// entries of that import that its file lacks, including those that people have put.
		Way: fsm.WayMerge,
	}
	return &tables.ImportTable{Table: merge.File.Table, Options: options, Content: merge.Entries()}
}

func (r *round) logMerge(f *adoptedfile.TrackedFile) {
	last := f.Report.Last
	r.config.Logger.Info("edit merged", "file", f.Path, "table", f.Table,
		"added", last.AddedCount, "changed", last.ChangedCount, "removed", last.DeletedCount, "index", last.Index)
}
