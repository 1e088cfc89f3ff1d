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

// A migration and a revert both test a running Postfix with lookups, under the names that main.cf has or is about to get, such as
// proxy:raft:virtual. This file has their two tests. probeService shows that the proxymap service answers at all, and compareAnswers that a
// name leads to the right table. A sample of the keys is enough for that, because all entries were compared before.

const (
	// probeTable shows that proxymap(8) answers, even if Postfix uses no raft table.
	probeTable = "proxy:static:postraft"

	// probeKey shows that Postfix can use a table, even an empty one. It has no "@", so it is never deferred as an unknown recipient.
	probeKey = "key"

	// settleTimeout is how long a verification is repeated. Others may be changing the tables.
	settleTimeout = 5 * time.Second

	// sampleSize is about how many keys of each table are looked up.
	sampleSize = 1000
)

// errServiceFailed means that not even probeTable can be looked up, so the fault is in no table of the site.
var errServiceFailed = errors.New("the proxymap service does not work")

// probeService returns an errServiceFailed unless the proxymap service answers one lookup.
func (r *Relay) probeService(ctx context.Context) error {
	answers, err := load.Postfix(ctx, r.postfix, probeTable, []string{probeKey})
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
	if t.Source != nil {
		sample := *t.Source
		// For an SQL or LDAP table, verify.Compare would fail if no key is found. That was tested before the import, with all keys.
		sample.Kind = load.SourceText
		sample.ExtraKeys = nil
		sample.SkipKeys = sample.Entries / sampleSize
		return &sample, nil
	}

	// This run has imported nothing for the table, because Postfix was already using it. The agent supplies the first keys.
	sample := &load.Source{
		Aliases: t.IsAliasTable(),
		All:     func(func(key, value []byte) bool) {},
	}
	err := r.config.Agent.Entries(ctx, t.AnsweredBy(), nil, func(key, _ []byte) error {
		if len(sample.ExtraKeys) < sampleSize {
			sample.ExtraKeys = append(sample.ExtraKeys, string(key))
		}
		return nil
	})
	return sample, err
}
