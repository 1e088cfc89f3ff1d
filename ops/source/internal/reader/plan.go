package reader

// The plan of a query says whether the rows tell all the keys that it can find. For SELECT goto FROM alias WHERE address = '%s', those keys
// are the values of alias.address. This file gets the plan from the driver, and checks the part of it that depends on the rows.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
)

// maxPlanAge is how long a plan is reused. No row shows that a column has got another type or collation, so only a new plan notices that.
const maxPlanAge = time.Minute

// loadPlan gives the query of a copy its plan. A new plan needs the server's catalog, so the previous one is reused most of the time.
func (a *attempt) loadPlan(ctx context.Context, t *task) error {
	t.query = *t.Query
	t.query.Encoding = t.DefaultEncoding()
	known := a.history.copyOf(t)
	if known.plan != nil && time.Since(known.plannedAt) < stretch(maxPlanAge, a.request.Readers) && a.request.Effort != OnRequest {
		t.query.Plan = *known.plan
		return nil
	}

	// Several copies share one reading of a table, which a wrong query could make fail for all. So the query is tried first.
	table := a.connection.Table(t.work(a.connection))
	err := a.query(ctx, func(ctx context.Context) error {
		return tryLookup(ctx, table, t.Query)
	})
	if err != nil {
		return err
	}

	var plan queryshape.Plan
	err = a.query(ctx, func(ctx context.Context) (err error) {
		plan, err = table.Plan(ctx, t.query.Shape)
		return err
	})
	if err != nil {
		return fmt.Errorf("list the columns: %w", err)
	}
	known.plan = &plan
	known.plannedAt = time.Now()
	t.query.Plan = plan
	return nil
}

// tryLookup runs a query of Postfix for an invented key, to find out whether it works.
func tryLookup(ctx context.Context, reader conn.TableReader, query *copyfill.Query) error {
	_, err := reader.Values(ctx, query.Shape, query.KeyForServerTest())
	if errors.Is(err, conn.ErrKeyFails) {
		return nil
	}
	return err
}

// findHiddenKeys sets rowsDoubt if the server may find a key that occurs in no row that was read. That is so if a row has a pattern, or
// if the account cannot see all rows. The copy then answers only for the keys that it has looked up.
func (a *attempt) findHiddenKeys(ctx context.Context, t *task) error {
	for _, use := range t.query.Plan.Uses {
		if why := a.rows[use.Table].whyHidden; why != "" {
			t.rowsDoubt = why
			return nil
		}
	}
	if len(t.query.Plan.Patterns) == 0 {
		return nil
	}
	return a.query(ctx, func(ctx context.Context) error {
		hasPatterns, err := a.connection.Table(t.work(a.connection)).HasPatterns(ctx, t.query, a.snapshotRows())
		if hasPatterns {
			t.rowsDoubt = queryshape.PatternDoubt
		}
		return err
	})
}
