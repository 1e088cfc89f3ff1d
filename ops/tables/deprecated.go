package tables

import (
	"context"
	"errors"
	"io"
	"iter"

	"postraft/fsm"
)

// The methods in this file predate Execute, and only call it. They apply the limits of the tables. Rights, sources and the search for
// problems are matters of the agent, whose write path does not use them.

// executeWithLimits executes an operation subject to CheckLimits.
func (n Node) executeWithLimits(ctx context.Context, op Operation) (Result, error) {
	return n.Execute(ctx, op, ExecuteOptions{Check: n.CheckLimits})
}

// executeOrPreview is executeWithLimits with an optional dry run, which reports a refusal in ImportResult.Refused.
func (n Node) executeOrPreview(ctx context.Context, op Operation, dryRun bool) (Result, error) {
	result, err := n.Execute(ctx, op, ExecuteOptions{DryRun: dryRun, Check: n.CheckLimits})
	if refusal, ok := errors.AsType[*Refusal](err); ok && dryRun {
		result.Import.Refused = refusal.Error()
		return result, nil
	}
	return result, err
}

// Import replaces the content of a table.
//
// Deprecated: Execute an ImportTable.
func (n Node) Import(ctx context.Context, name string, opts ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (ImportResult, error) {
	result, err := n.executeOrPreview(ctx, &ImportTable{Table: name, Options: opts, Entries: entries}, opts.DryRun)
	if err != nil {
		return ImportResult{}, err
	}
	return result.Import, nil
}

// TakeStep applies a step to the replica of a table.
//
// Deprecated: Execute an ApplyStep.
func (n Node) TakeStep(ctx context.Context, name string, opts ImportOptions, step Step) (ImportResult, error) {
	result, err := n.executeOrPreview(ctx, &ApplyStep{Table: name, Options: opts, Step: step}, opts.DryRun)
	return result.Import, err
}

// RestoreVersion replaces the content of a table with its content as of index.
//
// Deprecated: Execute a RestoreTable.
func (n Node) RestoreVersion(ctx context.Context, table string, index uint64, dryRun bool) (ImportResult, error) {
	result, err := n.executeOrPreview(ctx, &RestoreTable{Table: table, Index: index}, dryRun)
	return result.Import, err
}

// RestoreSnapshot restores tables from a snapshot file and returns their names.
//
// Deprecated: Execute a LoadSnapshot.
func (n Node) RestoreSnapshot(ctx context.Context, r io.Reader, names []string) ([]string, error) {
	op := &LoadSnapshot{Snapshot: r, Tables: names}
	if _, err := n.executeWithLimits(ctx, op); err != nil {
		return nil, err
	}
	return op.Restored(), nil
}

// Edit changes entries of hash tables atomically and returns the index of the change.
//
// Deprecated: Execute an EditEntries.
func (n Node) Edit(ctx context.Context, edits []Edit) (index uint64, err error) {
	result, err := n.executeWithLimits(ctx, &EditEntries{Edits: edits})
	return result.Index, err
}

// Replace replaces or removes a recipient.
//
// Deprecated: Execute a ReplaceRecipient.
func (n Node) Replace(ctx context.Context, q Replacement, sees func(string, []byte) bool,
	whyNot func(table string) string) (Replaced, error) {
	result, err := n.executeOrPreview(ctx, &ReplaceRecipient{Request: q, Sees: sees, SkipReason: whyNot}, q.DryRun)
	return result.Replaced, err
}

// Undo reverts one change of an entry and returns that change.
//
// Deprecated: Execute an UndoEntry.
func (n Node) Undo(ctx context.Context, table string, key []byte, index uint64) (Event, error) {
	result, err := n.executeWithLimits(ctx, &UndoEntry{Table: table, Key: key, Index: index})
	return result.Reverted, err
}

// UndoStep reverts everything that the log entry at index has changed.
//
// Deprecated: Execute an UndoChange.
func (n Node) UndoStep(ctx context.Context, index uint64, guard Guard) (Undone, error) {
	result, err := n.executeWithLimits(ctx, &UndoChange{Index: index, Guard: guard})
	return result.Undone, err
}

// ChangeTable creates, configures, renames or drops a table.
//
// Deprecated: Execute an AlterTable.
func (n Node) ChangeTable(ctx context.Context, body fsm.Body) error {
	_, err := n.executeWithLimits(ctx, &AlterTable{Command: body})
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
	_, err := t.node.executeWithLimits(ctx, op)
	return err
}

// Marks returns the marks for the next ApplyDirectory. The operation must not have been a dry run.
//
// Deprecated: An apply stores its base with each table, and needs no marks.
func (a Applied) Marks() map[string]Mark {
	marks := map[string]Mark{}
	for _, table := range a.Tables {
		mark := Mark{Index: table.version}
		if table.Modified {
			mark.Index = a.Index
		}
		marks[table.Table] = mark
	}
	return marks
}
