package reader

// This file reads all that must show one moment of a database: the sources, and the rows on which the fallback copies depend.
//
// A snapshot can show a table emptier than it ever was. A job may replace the table after the snapshot has begun and before the reader has
// locked it, with TRUNCATE and a refill, or by renaming another table. Valid recipients would then be rejected. So the snapshot is read
// again if the driver notices such a replacement. Not every server can tell, so it is also read once more whenever a table has shrunk.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"postraft/ops/source/internal/conn"
)

// maxSnapshots limits how often one attempt reads its tables.
const maxSnapshots = 4

// readSnapshot reads the snapshot, if necessary repeatedly. It leaves the transaction open.
func (a *attempt) readSnapshot(ctx context.Context) error {
	for count := 1; ; count++ {
		err := a.readSnapshotOnce(ctx)
		isReplaced := errors.Is(err, conn.ErrTableReplaced) && count < maxSnapshots
		needsConfirmation := err == nil && a.hasShrunk && count == 1
		if !isReplaced && !needsConfirmation {
			return err
		}
		for _, t := range a.group() {
			t.taskState = taskState{}
		}
	}
}

func (a *attempt) readSnapshotOnce(ctx context.Context) error {
	a.rows = map[string]*serverRows{}
	a.hasShrunk = false
	if err := a.transaction.restart(ctx); err != nil {
		return err
	}

	// A table stays locked from its query until the end. The slowest source goes first, so that the others are not locked meanwhile.
	slowestFirst := func(x, y *task) int {
		return cmp.Compare(a.history.sources[y.Name].readTime, a.history.sources[x.Name].readTime)
	}
	for _, t := range slices.SortedStableFunc(slices.Values(a.sources), slowestFirst) {
		if err := a.step(ctx, t, a.readSource); err != nil {
			return err
		}
	}
	if err := a.examineCopies(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, conn.ConnectTimeout)
	defer cancel()
	return a.connection.Verify(ctx)
}
