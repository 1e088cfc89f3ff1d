package tables

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// refreshBatch is the number of entries that are rewritten in one log entry. Postfix's writes wait
// while a batch is applied, and those to a cache have a short deadline.
const refreshBatch = 1024

// refresh rewrites the imported entries that the table already had, so that they expire as late as
// the new ones. It never changes a value, even if somebody else writes to the table meanwhile, and
// it does nothing unless the table has expire-after.
func (n Node) refresh(ctx context.Context, name string, way fsm.Way, entries *packed.Table) error {
	if n.SettingsOf(name).ExpireAfter == 0 {
		return nil
	}
	cursor := entries.Cursor()
	for {
		batch, err := packed.Build(func(yield func(key, value []byte) bool) {
			for range refreshBatch {
				key, value, ok := cursor.Next()
				if !ok || !yield(key, value) {
					return
				}
			}
		})
		if err == nil {
			err = n.refreshEntries(ctx, name, way, batch)
		}
		if err != nil {
			return fmt.Errorf("%w: the table has all entries, but some may expire too early: %w", dict.ErrUnknownOutcome, err)
		}
		if batch.Len() < refreshBatch {
			return nil
		}
	}
}

// refreshEntries rewrites those of the entries that have aged and still have the imported value.
// It retries until no concurrent write interferes.
func (n Node) refreshEntries(ctx context.Context, name string, way fsm.Way, entries *packed.Table) error {
	for {
		table, exists := n.FSM().State().Table(name)
		if !exists {
			return nil
		}
		aged, err := packed.Build(func(yield func(key, value []byte) bool) {
			for key, value := range entries.All() {
				current, found := table.Get(key)
				if !found || !bytes.Equal(current, value) || !table.Aged(key) {
					continue
				}
				if !yield(key, value) {
					return
				}
			}
		})
		if err != nil || aged.Len() == 0 {
			return err
		}

		change := stagedChange{loads: differenceLoads(name, table.Type, aged, nil), way: way}
		_, err = n.commitStage(ctx, change, fsm.StageCommit{IfVersion: table.Version})
		if !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
}
