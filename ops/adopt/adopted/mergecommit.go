package adopted

// This file commits the planned merges of edited files. They are written as an import, so they pass the same guards as the import of a
// watched file, such as the removal limit.
//
// Invariant: a merge base is saved only after the cluster has acknowledged the write. Otherwise a failed write would lose the edit.

import (
	"context"
	"errors"
	"strings"

	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// commitLocked writes some merges as one change, and saves their merge bases.
func (m *Monitor) commitLocked(ctx context.Context, svc *service.Service, merges ...*adoptedfile.Merge) error {
	index, err := submitMerges(ctx, svc, merges, m.config.Settings().MaxChange)
	if err != nil {
		return err
	}
	var errs []error
	for _, merge := range merges {
		m.logMerge(merge, index)
		errs = append(errs, m.originals.SaveMerge(merge, index))
	}
	return errors.Join(errs...)
}

// submitMerges writes the merged tables, and returns the Raft index of the change, or 0 if no table changes.
// maxChange is the setting watch_max_change.
func submitMerges(ctx context.Context, svc *service.Service, merges []*adoptedfile.Merge, maxChange float64) (uint64, error) {
	var operation tables.ImportTables
	var paths []string
	for _, merge := range merges {
		if !merge.ChangesTable() {
			continue
		}
		if err := checkMaxChange(merge, maxChange); err != nil {
			return 0, err
		}
		operation.Imports = append(operation.Imports, importOf(merge))
		paths = append(paths, merge.File.Path)
	}
	if len(paths) == 0 {
		return 0, nil
	}
	author := auth.JobNamed(fsm.EditAuthor(strings.Join(paths, " and ")))
	result, err := svc.Session(author).Submit(ctx, &operation, service.WriteOptions{IsEdit: true})
	return result.Index, err
}

// importOf returns the import that gives a table its merged entries, on the condition that the table is still as the merge has found it.
func importOf(merge *adoptedfile.Merge) *tables.ImportTable {
	options := tables.ImportOptions{
		Type:     merge.Table.Type,
		IfDigest: merge.Table.Permanent().Digest().String(),

		// The history must record a merge. The first "postraft apply" takes the last plain import for its base, and would delete the
		// entries of that import that its file lacks, including those that people have put.
		Way: fsm.WayMerge,
	}
	return &tables.ImportTable{Table: merge.File.Table, Options: options, Entries: merge.Entries.All()}
}

// checkMaxChange returns an error if a merge changes or deletes more than a percentage of its table. Zero means no limit.
func checkMaxChange(merge *adoptedfile.Merge, percent float64) error {
	if percent == 0 {
		return nil
	}
	before := merge.Table.Permanent()
	changes := filemerge.Compare(merge.Table.Type, before, merge.Entries)
	return api.CheckChangeLimit(percent, before.Len(), len(changes.Changed), len(changes.Deleted))
}

func (m *Monitor) logMerge(merge *adoptedfile.Merge, index uint64) {
	logger := m.config.Logger.With("file", merge.File.Path, "table", merge.File.Table)
	if merge.ChangesTable() {
		changes := filemerge.Compare(merge.Table.Type, merge.Table.Permanent(), merge.Entries)
		logger.Info("edit merged", "added", len(changes.Added), "changed", len(changes.Changed), "removed", len(changes.Deleted), "index", index)
	}
	if len(merge.RepeatedKeys) > 0 {
		logger.Info("edit not merged again, because the table has had it and has changed since", "keys", len(merge.RepeatedKeys))
	}
}
