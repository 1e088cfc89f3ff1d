package entrycmd

// This file describes the change of one entry. The reply to a write has only a raft index, so the details come from the history, which
// knows the previous value even after a concurrent write.

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/tables"
)

func describeWrite(table string, event tables.Event, now time.Time) app.Confirmation {
	key := screen.FormatField(event.Key)
	until := ""
	if event.NewItem().IsTemporary() {
		until = " until " + screen.FormatWhen(event.NewItem().Expires, now)
	}
	switch {
	case event.Old == nil:
		return app.Confirmationf("Added %s to %s%s.", key, table, until)
	case event.New == nil:
		return app.Confirmationf("Deleted %s from %s.", key, table)
	case bytes.Equal(event.Old, event.New):
		return app.Confirmationf("Changed %s in %s to %s.", key, table, describeItem(event.NewItem(), now))
	}
	if members := describeMemberChange(event.Change); members != "" {
		return app.Confirmationf("Changed %s in %s: %s.", key, table, members)
	}
	return app.Confirmationf("Changed %s in %s%s (was %s).", key, table, until, describeItem(event.OldItem(), now))
}

// findEvent returns the newest change of a key up to a raft index. A failure only costs the details, so it is no error.
func findEvent(ctx context.Context, a *app.App, table string, key []byte, index uint64) (event tables.Event, isKnown bool) {
	history, err := a.DetailsClient().History(ctx, table, key)
	if err != nil {
		return tables.Event{}, false
	}
	for _, event := range slices.Backward(history.Events) {
		if event.Index <= index {
			// The index of a reply may cover later changes of other keys, so the write may have a lower one. But the history has gaps up to
			// Begin, where an older event could be mistaken for it.
			return event, event.Index == index || event.Index > history.Begin
		}
	}
	return tables.Event{}, false
}

// undoCommandForEvent returns the command that reverts a recent change of one entry. Concurrent writes can share a raft index, so the
// command names the entry too unless the change is known to be alone.
func undoCommandForEvent(ctx context.Context, a *app.App, table string, event tables.Event) app.Suggestion {
	const recentRecords = 100
	explicit := entryUndoCommand(a, table, event.Key).With("--index", fmt.Sprint(event.Index))
	if dict.IsReserved(table) {
		return explicit // The undo of a whole change refuses to change tokens.
	}
	records, err := a.DetailsClient().Changes(ctx, tables.Filter{NoCaches: true, Limit: recentRecords})
	if err != nil {
		return explicit
	}
	sharing := 0
	for _, record := range records {
		if record.Index == event.Index {
			sharing++
		}
	}
	mayHaveMore := len(records) == recentRecords && records[recentRecords-1].Index >= event.Index
	if sharing != 1 || mayHaveMore {
		return explicit
	}
	return a.UndoByIndex(event.Index)
}

// entryUndoCommand returns the command that reverts the newest change of a key, which is given as the table stores it.
func entryUndoCommand(a *app.App, table string, key []byte) app.Suggestion {
	command := a.Suggest("undo", table, string(key))
	if !bytes.Equal(key, dict.Fold(key)) {
		return command.With("--no-fold")
	}
	return command
}
