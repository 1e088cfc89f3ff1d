package dbsettings

// An edit of Postfix's file for an SQL or LDAP table may have a typo, and the agent must not give up settings that work for some that do not.
// So this file first tries the edited settings on the server. Each set of them is given as a source, which is called a candidate.

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/ops/source"
)

// trialTimeout limits the test of one table, like the timeout of a sync.
const trialTimeout = 2 * time.Minute

// A Tester tries new settings on their servers.
type Tester struct {
	Find   source.Finder  // see source.Source.Read
	Budget *budget.Budget // limits the memory for the entries of a source; nil means no limit
}

// Test returns an error for each candidate, which is nil if its settings work. The candidates with the same login share one connection.
// If the server refuses a login, it is not tried again, because repeated failures can lock the account that Postfix uses too.
func (t Tester) Test(ctx context.Context, candidates []source.Source) []error {
	indexesByLogin := map[string][]int{}
	for i, candidate := range candidates {
		login := candidate.Login()
		indexesByLogin[login] = append(indexesByLogin[login], i)
	}

	errs := make([]error, len(candidates))
	for _, indexes := range indexesByLogin {
		pool, closePool := startPool(ctx)
		var refusal error
		for _, i := range indexes {
			errs[i] = refusal
			if refusal == nil {
				errs[i] = t.testOne(ctx, candidates[i], pool)
			}
			if errors.Is(errs[i], source.ErrLoginRefused) {
				refusal = errs[i]
			}
		}
		closePool()
	}
	return errs
}

// startPool returns a pool that keeps its connection until stop is called.
func startPool(ctx context.Context) (pool *source.Pool, stop func()) {
	pool = new(source.Pool)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { pool.Run(ctx) })
	return pool, func() {
		cancel()
		running.Wait()
	}
}

// testOne reads all entries of a source, or looks up one key for a fallback copy.
func (t Tester) testOne(ctx context.Context, candidate source.Source, pool *source.Pool) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	candidate.Pool = pool
	if candidate.IsFallback() {
		return candidate.Test(ctx)
	}
	candidate.Memory = t.Budget.NewReservation("")
	defer candidate.Memory.Release()
	_, err := candidate.Read(ctx, dict.TypeHash, new(atomic.Int64), t.Find)
	return err
}
