package tables

import (
	"context"
	"io"
	"iter"

	"postraft/fsm"
)

// The methods in this file predate Execute. They apply the limits of the table, but neither the
// authorization nor the other guards of the agent's write path.

// executeWithLimits executes an operation subject to the limits of the tables. In a dry run, an
// import that exceeds a limit is reported in ImportResult.Refused instead of as an error.
func (n Node) executeWithLimits(ctx context.Context, op Operation, dryRun bool) (Result, error) {
	var refusal error
	check := func(plan *Plan) error {
		refusal = checkLimits(plan)
		if dryRun {
			return nil
		}
		return refusal
	}
	result, err := n.Execute(ctx, op, ExecuteOptions{DryRun: dryRun, Check: check})
	if err == nil && refusal != nil {
		result.Import.Refused = refusal.Error()
	}
	return result, err
}

func checkLimits(plan *Plan) error {
	for _, table := range plan.Tables {
		for _, check := range []func() error{table.CheckContent, table.CheckRemovalLimit, table.CheckMaxEntries} {
			if err := check(); err != nil {
				return err
			}
		}
	}
	return plan.CheckEmptyAliases()
}

// Import replaces the content of a table.
//
// Deprecated: Execute an ImportTable.
func (n Node) Import(ctx context.Context, name string, opts ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (ImportResult, error) {
	result, err := n.executeWithLimits(ctx, &ImportTable{Table: name, Options: opts, Entries: entries}, opts.DryRun)
	if err != nil {
		return ImportResult{}, err
	}
	return result.Import, nil
}

// TakeStep applies a step to the copy of a table.
//
// Deprecated: Execute an ApplyStep.
func (n Node) TakeStep(ctx context.Context, name string, opts ImportOptions, step Step) (ImportResult, error) {
	result, err := n.executeWithLimits(ctx, &ApplyStep{Table: name, Options: opts, Step: step}, opts.DryRun)
	return result.Import, err
}

// RestoreVersion replaces the content of a table with its content as of index.
//
// Deprecated: Execute a RestoreTable.
func (n Node) RestoreVersion(ctx context.Context, table string, index uint64, dryRun bool) (ImportResult, error) {
	result, err := n.executeWithLimits(ctx, &RestoreTable{Table: table, Index: index}, dryRun)
	return result.Import, err
}

// RestoreSnapshot restores tables from a snapshot file and returns their names.
//
// Deprecated: Execute a LoadSnapshot.
func (n Node) RestoreSnapshot(ctx context.Context, r io.Reader, names []string) ([]string, error) {
	op := &LoadSnapshot{Snapshot: r, Tables: names}
	if _, err := n.executeWithLimits(ctx, op, false); err != nil {
		return nil, err
	}
	return op.Restored(), nil
}

// Edit changes entries of hash tables atomically and returns the index of the change.
//
// Deprecated: Execute an EditEntries.
func (n Node) Edit(ctx context.Context, edits []Edit) (index uint64, err error) {
	result, err := n.executeWithLimits(ctx, &EditEntries{Edits: edits}, false)
	return result.Index, err
}

// Replace replaces or removes a recipient.
//
// Deprecated: Execute a ReplaceRecipient.
func (n Node) Replace(ctx context.Context, q Replacement, sees func(string, []byte) bool,
	whyNot func(table string) string) (Replaced, error) {
	result, err := n.executeWithLimits(ctx, &ReplaceRecipient{Request: q, Sees: sees, SkipReason: whyNot}, q.DryRun)
	return result.Replaced, err
}

// Undo reverts one change of an entry and returns that change.
//
// Deprecated: Execute an UndoEntry.
func (n Node) Undo(ctx context.Context, table string, key []byte, index uint64) (Event, error) {
	result, err := n.executeWithLimits(ctx, &UndoEntry{Table: table, Key: key, Index: index}, false)
	return result.Reverted, err
}

// UndoStep reverts everything that the log entry at index has changed.
//
// Deprecated: Execute an UndoChange.
func (n Node) UndoStep(ctx context.Context, index uint64, guard Guard) (Undone, error) {
	result, err := n.executeWithLimits(ctx, &UndoChange{Index: index, Guard: guard}, false)
	return result.Undone, err
}

// ChangeTable creates, configures, renames or drops a table.
//
// Deprecated: Execute an AlterTable.
func (n Node) ChangeTable(ctx context.Context, body fsm.Body) error {
	_, err := n.executeWithLimits(ctx, &AlterTable{Command: body}, false)
	return err
}

// ChangeIf updates an entry, or deletes it if value is nil, if accept approves its current value.
//
// Deprecated: Execute a WriteEntry.
func (t *Table) ChangeIf(ctx context.Context, key, value []byte, accept func(now []byte) bool) error {
	op := &WriteEntry{
		Table:      t.name,
		Key:        key,
		Value:      value,
		Accept:     accept,
		AllowEmpty: true,
		way:        t.way,
	}
	_, err := t.node.executeWithLimits(ctx, op, false)
	return err
}
