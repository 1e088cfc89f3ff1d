package apply

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// A migration and a revert both test the running Postfix with postmap(1), in two ways:
//
//   - probeService looks up one key in a built-in table. That shows whether the proxymap service works at all.
//   - compareAnswers looks up keys under a name from main.cf, such as proxy:raft:virtual. That shows whether the name leads to the right
//     table. A sample of the keys is enough, because all entries were compared when the table was imported or exported.

const (
	// probeTable has the same value for every key, and needs no file, server or agent.
	probeTable = "proxy:static:postraft"

	// probeKey is the key for a lookup whose answer does not matter. It has no "@", because an unknown address may be deferred.
	probeKey = "key"

	// settleTimeout is how long callers repeat a test before it counts as failed. Somebody may be changing the table meanwhile.
	settleTimeout = 5 * time.Second

	// sampleSize is about how many keys of each table are looked up.
	sampleSize = 1000
)

// errServiceFailed means that the proxymap service itself is broken, and not one of the site's tables.
var errServiceFailed = errors.New("the proxymap service does not work")

// probeService returns an errServiceFailed unless the proxymap service answers one lookup.
func (r *Relay) probeService(ctx context.Context) error {
	answers, err := load.AskPostmap(ctx, r.postfix, probeTable, []string{probeKey})
	if err != nil {
		return fmt.Errorf("%w: %w", errServiceFailed, err)
	}
	if !answers[0].Found {
		return fmt.Errorf("%w: %s has no answer; see the mail log", errServiceFailed, probeTable)
	}
	return nil
}

// compareAnswers fails unless the table with the given name has the expected answers for a sample of keys.
func compareAnswers(name string, sample *load.Source, actual, expected verify.Lookup) error {
	check, err := verify.Compare(sample, nil, actual, expected)
	if err != nil {
		return err
	}
	if !check.Equal() {
		return &mismatchError{table: name, check: check}
	}
	return nil
}

// sampleOf returns about sampleSize keys of a table, in the form that verify.Compare takes.
func (r *Relay) sampleOf(ctx context.Context, t *plan.Table) (*load.Source, error) {
	hasLoadedContent := t.Source != nil
	if hasLoadedContent {
		return t.Source.Sample(sampleSize), nil
	}

	// An earlier run has migrated the table, so this run has not read its file. The first keys of the raft table serve instead.
	var keys []string
	raftTable := t.AnsweredBy()
	err := r.config.Agent.Entries(ctx, raftTable, nil, func(key, _ []byte) error {
		if len(keys) < sampleSize {
			keys = append(keys, string(key))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	sample := load.OnlyKeys(keys)
	sample.Aliases = t.IsAliasTable()
	return sample, nil
}
