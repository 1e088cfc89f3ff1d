package source

// This file reads the rows from which fallback copies are updated (fallbackround.go), and detects their changes by checksums. A "table"
// here is one on the server, such as the SQL table "mailbox".
//
// Reading every table in every round would load the server. So only the small tables and the sources are read that often. The large tables
// follow when one of those has changed, and otherwise after a pause that grows with their cost.

import (
	"bytes"
	"context"
	"fmt"
	"iter"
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

	// While nothing else changes, the pause between two readings of the large tables is idleCostFactor times as long as they take. It is
	// shortened to maxLargePause as long as it remains minCostFactor times as long.
	idleCostFactor = 400
	minCostFactor  = 20
	maxLargePause  = 30 * time.Second
)

// readSmallTables reads the tables that were small when they were last read, and those that have never been read.
func (f *fallbackRound) readSmallTables(ctx context.Context) error {
	return f.readTables(ctx, func(table string) bool { return f.state.tables[table].rows <= maxSmallRows })
}

// readLargeTables reads the remaining tables, remembers all checksums, and schedules the next reading.
func (f *fallbackRound) readLargeTables(ctx context.Context) error {
	busyBefore := f.busy
	if err := f.readTables(ctx, func(string) bool { return true }); err != nil {
		return err
	}
	f.rememberChecksums()
	took := f.busy - busyBefore
	pause := min(idleCostFactor*took, max(maxLargePause, minCostFactor*took))
	f.state.largeDueAt = time.Now().Add(pause)
	return nil
}

// A tableDemand says what the fallback copies need of one table.
type tableDemand struct {
	columns map[string]bool
	users   []*tableRead
}

// demands returns the tables in the plans of the copies that have not failed.
func (f *fallbackRound) demands() map[string]*tableDemand {
	demands := map[string]*tableDemand{}
	for _, t := range withoutFailed(f.fallbacks) {
		for table, column := range t.query.Plan.Columns {
			if demands[table] == nil {
				demands[table] = &tableDemand{columns: map[string]bool{}}
			}
			demand := demands[table]
			demand.columns[column] = true
			if !slices.Contains(demand.users, t) {
				demand.users = append(demand.users, t)
			}
		}
	}
	return demands
}

// readTables reads each wanted table once for all copies that use it. If a table cannot be read, all of those copies fail.
func (f *fallbackRound) readTables(ctx context.Context, isWanted func(table string) bool) error {
	demands := f.demands()
	for _, table := range sortedKeys(demands) {
		users := withoutFailed(demands[table].users) // An earlier table may have made some of them fail.
		isRead := f.rows[table] != nil
		if isRead || !isWanted(table) || len(users) == 0 {
			continue
		}
		first := users[0]
		err := f.runStep(ctx, first, func(ctx context.Context, t *tableRead) error {
			return f.readTable(ctx, t, table, sortedKeys(demands[table].columns))
		})
		if err != nil {
			return err
		}
		for _, t := range users {
			t.outcome.Err = first.outcome.Err
		}
	}
	return nil
}

// readTable reads some columns of a table, with the settings and the memory of one copy that uses it.
func (f *fallbackRound) readTable(ctx context.Context, user *tableRead, table string, columns []string) error {
	defer f.countStatement(time.Now())
	rows := copyfill.NewRows(columns)
	whyMissing, err := f.serverFor(ctx, user).table.readRows(table, columns, func(cells iter.Seq2[int, []byte]) error {
		size := rows.Add(cells)
		return user.file.memory.Check(int64(size))
	})
	if err != nil {
		return fmt.Errorf("read the names: %w", err)
	}
	f.rows[table] = rows
	f.missingRows[table] = whyMissing
	return nil
}

// differsFromLastRound reports whether a source, or a table that has been read so far, has changed.
func (f *fallbackRound) differsFromLastRound() bool {
	for name, content := range f.sourceContents() {
		if checksumOf(content) != f.state.sources[name] {
			return true
		}
	}
	for name, rows := range f.rows {
		if rows.Checksum() != f.state.tables[name].checksum {
			return true
		}
	}
	return false
}

func (f *fallbackRound) rememberChecksums() {
	for name, content := range f.sourceContents() {
		f.state.sources[name] = checksumOf(content)
	}
	for name, rows := range f.rows {
		f.state.tables[name] = tableState{rows: rows.Len(), checksum: rows.Checksum()}
	}
}

// inputChecksum returns a checksum of everything from which the update of a copy chooses its keys. readLargeTables must have succeeded.
func (f *fallbackRound) inputChecksum(t *tableRead) uint64 {
	sum := xxh3.HashString(fmt.Sprint(t.query.Domains))
	for _, use := range t.query.Plan.Uses {
		sum += f.rows[use.Table].Checksum()
	}
	if f.stateOf(t).usesSiteNames {
		for _, rows := range f.rows {
			sum += rows.Checksum()
		}
		for name := range f.sourceContents() {
			sum += f.state.sources[name]
		}
	}
	return sum
}

// sourceContents returns the sources that the round has read, by name.
func (r *round) sourceContents() map[string]dict.Content {
	contents := map[string]dict.Content{}
	for _, t := range r.tables {
		if t.outcome.Reading != nil {
			contents[t.Name] = t.outcome.Reading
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
