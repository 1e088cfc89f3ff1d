package reader

// The answers in a fallback copy depend on the rows of some tables on the server, such as "mailbox" and "domain", which the plan of the
// query lists. This file reads those rows. Each table is read once, with the columns that any of the copies needs.

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
)

// A serverRows has the rows of one table on the server.
type serverRows struct {
	table     conn.ServerTable
	snapshot  *copyfill.Rows // as of the round's snapshot
	whyHidden string         // why the account may not see all rows; usually empty

	// The lookups may happen in later transactions. These say what the table looked like in the last one that has used it.
	latest *copyfill.Rows // the same pointer as snapshot until the rows change
	serial int            // of that transaction
}

// A tableDemand says what the copies need of one table.
type tableDemand struct {
	columns map[string]bool
	copies  []*task
}

// unreadTables returns the tables that the working copies use, and that have not been read yet, by name.
func (a *attempt) unreadTables() map[string]*tableDemand {
	demands := map[string]*tableDemand{}
	for _, t := range workingTasks(a.copies) {
		for table, column := range t.query.Plan.Columns {
			if a.rows[table] != nil {
				continue
			}
			if demands[table] == nil {
				demands[table] = &tableDemand{columns: map[string]bool{}}
			}
			demand := demands[table]
			demand.columns[column] = true
			if !slices.Contains(demand.copies, t) {
				demand.copies = append(demand.copies, t)
			}
		}
	}
	return demands
}

// readTables reads some tables. It returns an error only if the connection is lost. Any other error makes the copies fail that use the table.
func (a *attempt) readTables(ctx context.Context, demands map[string]*tableDemand) error {
	for _, name := range slices.Sorted(maps.Keys(demands)) {
		copies := workingTasks(demands[name].copies) // An earlier table may have made some of them fail.
		if len(copies) == 0 {
			continue
		}
		first := copies[0]
		table := conn.ServerTable{Shape: first.query.Shape, Name: name, Columns: slices.Sorted(maps.Keys(demands[name].columns))}
		err := a.step(ctx, first, func(ctx context.Context, t *task) error {
			return a.readTable(ctx, t, table)
		})
		if err != nil {
			return err
		}
		for _, other := range copies[1:] {
			other.outcome.Err = first.outcome.Err
		}
	}
	return nil
}

// readTable adds a table to a.rows. It uses the settings and the memory of one copy that needs it.
func (a *attempt) readTable(ctx context.Context, t *task, table conn.ServerTable) error {
	rows, whyHidden, err := a.loadRows(ctx, t, table)
	if err != nil {
		return err
	}
	a.rows[table.Name] = &serverRows{
		table:     table,
		snapshot:  rows,
		whyHidden: whyHidden,
		latest:    rows,
		serial:    a.transaction.serial,
	}
	a.recordReading(a.history.serverTables, table.Name, contentHistory{rows: rows.Len(), checksum: rows.Checksum()})
	return nil
}

// refreshTable makes rows.latest show the transaction with the given serial. A table has rarely changed since the previous transaction,
// so its rows are kept in memory only if a checksum differs.
func (a *attempt) refreshTable(ctx context.Context, t *task, rows *serverRows, serial int) error {
	if rows.serial == serial {
		return nil
	}
	var summer copyfill.Checksummer
	_, err := a.listRows(ctx, t, rows.table, func(cells iter.Seq2[int, []byte]) error {
		summer.Add(cells)
		return nil
	})
	if err != nil {
		return err
	}

	if summer.Checksum() != rows.latest.Checksum() {
		changed, _, err := a.loadRows(ctx, t, rows.table)
		if err != nil {
			return err
		}
		rows.latest = changed
	}
	rows.serial = serial
	return nil
}

func (a *attempt) loadRows(ctx context.Context, t *task, table conn.ServerTable) (rows *copyfill.Rows, whyHidden string, err error) {
	rows = copyfill.NewRows(table.Columns)
	whyHidden, err = a.listRows(ctx, t, table, func(cells iter.Seq2[int, []byte]) error {
		size := rows.Add(cells)
		return t.Memory.Check(int64(size))
	})
	return rows, whyHidden, err
}

func (a *attempt) listRows(ctx context.Context, t *task, table conn.ServerTable, add func(iter.Seq2[int, []byte]) error) (string, error) {
	var whyHidden string
	err := a.query(ctx, func(ctx context.Context) (err error) {
		whyHidden, err = a.connection.Table(t.work(a.connection)).ReadRows(ctx, table, add)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("read the names: %w", err)
	}
	return whyHidden, nil
}

// snapshotRows returns the rows of all tables that have been read, by name.
func (a *attempt) snapshotRows() map[string]*copyfill.Rows {
	tables := map[string]*copyfill.Rows{}
	for name, rows := range a.rows {
		tables[name] = rows.snapshot
	}
	return tables
}
