package source

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict/internal/database/copyfill"
)

// This file has the steps of a round for its fallback copies:
//
//  1. Each copy gets its plan, which lists the tables and columns that its query uses.
//  2. The small tables are read. Copies that use the same table share one reading of it.
//  3. If there is a reason, the large tables are read too, and each copy whose rows have changed is updated by package copyfill.

const (
	// maxSmallRows is the size up to which a table is read in every round. A domain that a copy lacks is rejected, and tables of domains
	// are small.
	maxSmallRows = 5000

	// While nothing else changes, the pause between two readings of the large tables is idleCostFactor times as long as they take. It is
	// shortened to maxLargePause as long as it remains minCostFactor times as long.
	idleCostFactor = 400
	minCostFactor  = 20
	maxLargePause  = 30 * time.Second
)

// A fallbackRound holds the state of roundRun.updateFallbacks.
type fallbackRound struct {
	*roundRun
	fallbacks []*member // the members that are fallback copies

	tables map[string]*copyfill.Rows // those that have been read, by name
	doubts map[string]string         // why their rows may be incomplete
}

// updateFallbacks sets the outcomes of the copies. An error means that the connection is lost.
func (r *roundRun) updateFallbacks(ctx context.Context, fallbacks []*member) error {
	if len(fallbacks) == 0 {
		return nil
	}
	c := &fallbackRound{roundRun: r, fallbacks: fallbacks, tables: map[string]*copyfill.Rows{}, doubts: map[string]string{}}
	for _, m := range fallbacks {
		if err := r.step(ctx, m, func(ctx context.Context) error { return c.prepare(ctx, m) }); err != nil {
			return err
		}
	}

	isSmall := func(table string) bool { return r.known.tables[table].rows <= maxSmallRows }
	if err := c.readTables(ctx, isSmall); err != nil {
		return err
	}
	hasChanged := c.differsFromLastRound()
	isDue := r.Effort != WhatIsDue || time.Now().After(r.known.largeDueAt)
	if hasChanged || isDue || slices.ContainsFunc(fallbacks, c.hasWork) {
		if err := c.readLargeTables(ctx); err != nil {
			return err
		}
		if err := c.updateAll(ctx); err != nil {
			return err
		}
	}

	for _, m := range fallbacks {
		if m.outcome.Err != nil {
			delete(r.known.fallbacks, m.Name) // The next round reads the catalog again, and tests the query.
		} else {
			m.outcome.OldestAnswer = c.stateOf(m).renewal.oldestAnswer()
		}
	}
	return nil
}

// stateOf returns what the Reader knows of a copy. After a change of its query, that is nothing.
func (c *fallbackRound) stateOf(m *member) *fallbackState {
	state := c.known.fallbacks[m.Name]
	if state == nil || state.definition != m.query.Definition || state.hasSecretValues != m.query.HasSecretValues {
		state = newFallbackState(m.query)
		c.known.fallbacks[m.Name] = state
	}
	return state
}

// prepare gives the query of a copy its plan. It also tests the query, so that a wrong one cannot spoil the tables that it shares.
func (c *fallbackRound) prepare(ctx context.Context, m *member) error {
	state := c.stateOf(m)
	if state.plan == nil || state.renewal.isDue() || c.Effort == OnRequest {
		server := c.serverOf(ctx, m)
		if _, err := server.Ask(m.query.ControlKey()); err != nil {
			return err
		}
		defer c.countStatement(time.Now())
		plan, err := server.table.plan()
		if err != nil {
			return fmt.Errorf("list the columns: %w", err)
		}
		state.plan = &plan
	}
	m.query.Plan = *state.plan
	return nil
}

func (c *fallbackRound) serverOf(ctx context.Context, m *member) *probedServer {
	hasDomain := func(table, domain string) (bool, error) {
		found, err := c.Find(ctx, table, []string{domain})
		return slices.Contains(found, domain), err
	}
	table := m.file.serverTable(ctx, c.conn, m.query.Shape, c.stateOf(m))
	return newProbedServer(m.file, table, hasDomain, c.countStatement)
}

// working returns the copies that have not failed so far.
func (c *fallbackRound) working() []*member {
	return slices.DeleteFunc(slices.Clone(c.fallbacks), func(m *member) bool { return m.outcome.Err != nil })
}

// readTables reads the wanted tables that some copy uses. If one cannot be read, all copies that use it fail.
func (c *fallbackRound) readTables(ctx context.Context, isWanted func(table string) bool) error {
	columns := map[string]map[string]bool{}
	users := map[string][]*member{}
	for _, m := range c.working() {
		for table, column := range m.query.Plan.Columns {
			if columns[table] == nil {
				columns[table] = map[string]bool{}
			}
			columns[table][column] = true
			if !slices.Contains(users[table], m) {
				users[table] = append(users[table], m)
			}
		}
	}

	for _, table := range sortedKeys(columns) {
		working := slices.DeleteFunc(users[table], func(m *member) bool { return m.outcome.Err != nil })
		if c.tables[table] != nil || !isWanted(table) || len(working) == 0 {
			continue
		}
		first := working[0]
		read := func(ctx context.Context) error { return c.readTable(ctx, first, table, sortedKeys(columns[table])) }
		if err := c.step(ctx, first, read); err != nil {
			return err
		}
		for _, m := range working {
			m.outcome.Err = first.outcome.Err
		}
	}
	return nil
}

func (c *fallbackRound) readTable(ctx context.Context, user *member, table string, columns []string) error {
	defer c.countStatement(time.Now())
	rows := copyfill.NewRows(columns)
	doubt, err := c.serverOf(ctx, user).table.readRows(table, columns, func(cells iter.Seq2[int, []byte]) error {
		return user.file.memory.Check(int64(rows.Add(cells)))
	})
	if err != nil {
		return fmt.Errorf("read the names: %w", err)
	}
	c.tables[table] = rows
	c.doubts[table] = doubt
	return nil
}

func (c *fallbackRound) readLargeTables(ctx context.Context) error {
	busyBefore := c.busy
	if err := c.readTables(ctx, func(string) bool { return true }); err != nil {
		return err
	}
	c.rememberChecksums()
	took := c.busy - busyBefore
	c.known.largeDueAt = time.Now().Add(min(idleCostFactor*took, max(maxLargePause, minCostFactor*took)))
	return nil
}

// differsFromLastRound reports whether a source or a table that has been read so far has changed.
func (c *fallbackRound) differsFromLastRound() bool {
	for name, content := range c.sourceContents() {
		if checksumOf(content) != c.known.sources[name] {
			return true
		}
	}
	for name, rows := range c.tables {
		if rows.Checksum() != c.known.tables[name].checksum {
			return true
		}
	}
	return false
}

func (c *fallbackRound) rememberChecksums() {
	for name, content := range c.sourceContents() {
		c.known.sources[name] = checksumOf(content)
	}
	for name, rows := range c.tables {
		c.known.tables[name] = tableState{rows: rows.Len(), checksum: rows.Checksum()}
	}
}

// hasWork reports whether a copy must be updated although its rows are as before.
func (c *fallbackRound) hasWork(m *member) bool {
	if m.outcome.Err != nil {
		return false
	}
	state := c.stateOf(m)
	return m.IsEdited || len(m.Reported) > 0 || !state.isUpdated || state.pending > 0 || state.renewal.isDue() || c.Effort == OnRequest
}

// inputOf returns a checksum of all that decides the probes of a copy.
func (c *fallbackRound) inputOf(m *member) uint64 {
	sum := xxh3.HashString(fmt.Sprint(m.query.Domains))
	for _, use := range m.query.Plan.Uses {
		sum += c.tables[use.Table].Checksum()
	}
	if c.stateOf(m).usesSiteNames {
		for _, rows := range c.tables {
			sum += rows.Checksum()
		}
		for name := range c.sourceContents() {
			sum += c.known.sources[name]
		}
	}
	return sum
}

// updateAll updates the copies that need it. Those with the fewest probes come first, and leave their unused budget to the others.
func (c *fallbackRound) updateAll(ctx context.Context) error {
	var queries []copyfill.Query
	var due []*member
	for _, m := range c.working() {
		queries = append(queries, m.query)
		if c.hasWork(m) || c.inputOf(m) != c.stateOf(m).input {
			due = append(due, m)
		}
	}
	slices.SortStableFunc(due, func(a, b *member) int { return cmp.Compare(c.stateOf(a).pending, c.stateOf(b).pending) })
	names := sync.OnceValue(func() *copyfill.Names {
		return copyfill.NewNames(queries, c.tables, slices.Collect(maps.Values(c.sourceContents())))
	})

	left := c.budgetForLookups()
	for i, m := range due {
		share := left.dividedBy(len(due) - i)
		granted := share.limit.time // What the copy adds to that is not at the expense of the others.
		if err := c.step(ctx, m, func(ctx context.Context) error { return c.update(ctx, m, names, &share) }); err != nil {
			return err
		}
		left.subtract(cost{time: min(share.spent.time, granted), statements: share.spent.statements})
	}
	return nil
}

func (c *fallbackRound) update(ctx context.Context, m *member, names func() *copyfill.Names, share *lookupBudget) error {
	state := c.stateOf(m)
	server := c.serverOf(ctx, m)
	server.budget = share
	doubt, err := server.table.patternDoubt(m.query.Plan, c.tables)
	if err != nil {
		return err
	}
	for _, use := range m.query.Plan.Uses {
		doubt = cmp.Or(doubt, c.doubts[use.Table])
	}

	job := copyfill.Job{
		Query:     m.query,
		Server:    server,
		Stored:    m.Stored,
		Tables:    c.tables,
		RowsDoubt: doubt,
		Reported:  m.Reported,
		Memory:    m.file.memory,
		Names:     names,
	}
	job.RenewFrom, job.RenewSpan = state.renewal.due(c.Effort)
	result, err := copyfill.Update(job)
	if err != nil {
		return err
	}
	state.recordUpdate(job, result)
	state.input = c.inputOf(m)
	m.outcome.Update = &result
	return nil
}
