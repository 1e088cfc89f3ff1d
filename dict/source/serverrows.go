package source

// This file reads the rows from which fallback copies are updated (fallbackround.go), and detects their changes by checksums. A "table"
// here is one on the server, such as the SQL table "mailbox". A "copy" is a fallback copy, which a tableTask represents.
//
// Reading every table in every round would load the server. So only the small tables and the sources are read that often. The large tables
// follow when one of those has changed, and otherwise after a pause that grows with their cost.

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/internal/database/copyfill"
)

const (
	// maxSmallRows is the size up to which a table is read in every round. That covers tables of domains, which are urgent, because Postfix
	// rejects the mail for a domain that a fallback copy lacks.
	maxSmallRows = 5000

	// These set the pause between two readings of the large tables while nothing else changes:
	//
	//	a reading takes   pause
	//	10 ms             4 s     idleCostFactor times as long
	//	1 s               30 s    maxLargePause
	//	3 s               60 s    minCostFactor times as long
	idleCostFactor = 400
	minCostFactor  = 20
	maxLargePause  = 30 * time.Second
)

// readSmallTables reads the tables that were small when they were last read, and those that have never been read.
func (f *fallbackRound) readSmallTables(ctx context.Context) error {
	demands := f.unreadTables()
	maps.DeleteFunc(demands, func(table string, _ *tableDemand) bool { return f.readerState.serverTables[table].rows > maxSmallRows })
	return f.readTables(ctx, demands)
}

// readRemainingTables reads the tables that this round has not read yet, remembers all checksums, and schedules the next reading.
func (f *fallbackRound) readRemainingTables(ctx context.Context) error {
	busyBefore := f.busy
	if err := f.readTables(ctx, f.unreadTables()); err != nil {
		return err
	}
	f.rememberChecksums()
	took := f.busy - busyBefore
	pause := min(idleCostFactor*took, max(maxLargePause, minCostFactor*took))
	f.readerState.largeDueAt = time.Now().Add(pause)
	return nil
}

// A tableDemand says what the fallback copies need of one table.
type tableDemand struct {
	columns map[string]bool
	copies  []*tableTask
}

// unreadTables returns the tables that this round has yet to read for the copies that have not failed, by name.
func (f *fallbackRound) unreadTables() map[string]*tableDemand {
	demands := map[string]*tableDemand{}
	for _, task := range withoutFailed(f.fallbacks) {
		for table, column := range task.query.Plan.Columns {
			if f.rows[table] != nil {
				continue
			}
			if demands[table] == nil {
				demands[table] = &tableDemand{columns: map[string]bool{}}
			}
			demand := demands[table]
			demand.columns[column] = true
			if !slices.Contains(demand.copies, task) {
				demand.copies = append(demand.copies, task)
			}
		}
	}
	return demands
}

// readTables reads each table once for all copies that use it. It returns an error only if the connection is lost, which ends the attempt.
// Any other error concerns one table, and becomes the outcome of the copies that use it.
func (f *fallbackRound) readTables(ctx context.Context, demands map[string]*tableDemand) error {
	for _, table := range sortedKeys(demands) {
		copies := withoutFailed(demands[table].copies) // An earlier table may have made some of them fail.
		if len(copies) == 0 {
			continue
		}
		connectionErr := f.runStep(ctx, copies[0], func(ctx context.Context, task *tableTask) error {
			return f.readTable(ctx, task, table, sortedKeys(demands[table].columns))
		})
		if connectionErr != nil {
			return connectionErr
		}
		tableErr := copies[0].outcome.Err
		for _, task := range copies[1:] {
			task.outcome.Err = tableErr
		}
	}
	return nil
}

// readTable reads some columns of a table, with the settings and the memory of one copy that uses it.
func (f *fallbackRound) readTable(ctx context.Context, task *tableTask, table string, columns []string) error {
	defer f.countStatement(time.Now())
	rows := copyfill.NewRows(columns)
	whyHidden, err := f.serverFor(ctx, task).table.readRows(table, columns, func(cells iter.Seq2[int, []byte]) error {
		size := rows.Add(cells)
		return task.config.memory.Check(int64(size))
	})
	if err != nil {
		return fmt.Errorf("read the names: %w", err)
	}
	f.rows[table] = rows
	f.whyRowsHidden[table] = whyHidden
	return nil
}

// differsFromLastRound reports whether a source, or a table that has been read so far, has changed.
func (f *fallbackRound) differsFromLastRound() bool {
	for name, content := range f.sourceContents() {
		if checksumOf(content) != f.readerState.sources[name] {
			return true
		}
	}
	for name, rows := range f.rows {
		if rows.Checksum() != f.readerState.serverTables[name].checksum {
			return true
		}
	}
	return false
}

func (f *fallbackRound) rememberChecksums() {
	for name, content := range f.sourceContents() {
		f.readerState.sources[name] = checksumOf(content)
	}
	for name, rows := range f.rows {
		f.readerState.serverTables[name] = serverTableState{rows: rows.Len(), checksum: rows.Checksum()}
	}
}

// inputChecksum returns a checksum of everything from which the update of a copy chooses its keys. All tables must have been read.
func (f *fallbackRound) inputChecksum(task *tableTask) uint64 {
	sum := xxh3.HashString(fmt.Sprint(task.query.Domains))
	for _, use := range task.query.Plan.Uses {
		sum += f.rows[use.Table].Checksum()
	}
	if f.copyStateOf(task).usesSiteNames {
		for _, rows := range f.rows {
			sum += rows.Checksum()
		}
		for name := range f.sourceContents() {
			sum += f.readerState.sources[name]
		}
	}
	return sum
}

// sourceContents returns the sources that the round has read, by name.
func (r *round) sourceContents() map[string]dict.Content {
	contents := map[string]dict.Content{}
	for _, task := range r.tables {
		if task.outcome.Reading != nil {
			contents[task.Name] = task.outcome.Reading
		}
	}
	return contents
}

// checksumOf ignores the order of the values of a key, which some servers vary.
func checksumOf(content dict.Content) uint64 {
	var sum uint64
	for key, values := range content.All() {
		factor := xxh3.Hash(key) | 1
		for value := range bytes.SplitSeq(values, []byte(",")) {
			sum += factor * xxh3.Hash(value)
		}
	}
	return sum
}
