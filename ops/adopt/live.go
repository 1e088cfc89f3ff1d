package adopt

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/rollout"
)

// This file verifies tables by the names that the running Postfix has for them. Their content was compared before, so a sample
// is enough to show that each name leads to the right table.

const (
	// probeTable shows that proxymap(8) answers, even if Postfix uses no raft table.
	probeTable = "proxy:static:postraft"

	// settleTimeout is how long a verification is repeated. Others may be changing the tables.
	settleTimeout = 5 * time.Second

	liveKeys = 1000 // size of the sample
)

// verifyPrepared is like verifyLookups, but also fails unless the proxymap service still serves tables besides raft tables.
func (r *Relay) verifyPrepared(ctx context.Context, plan *Plan) error {
	err := rollout.Retry(ctx, settleTimeout, func() error {
		answers, err := lookupPostfix(ctx, r.postfix, probeTable, []string{"key"})
		if err == nil && !answers[0].Found {
			return fmt.Errorf("%s has no answer; see the mail log", probeTable)
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.verifyLookups(ctx, plan)
}

// verifyLookups fails unless each table of a plan answers as it should.
func (r *Relay) verifyLookups(ctx context.Context, plan *Plan) error {
	for _, t := range plan.Tables {
		for _, name := range plan.liveNames(t) {
			err := rollout.Retry(ctx, settleTimeout, func() error { return r.verifyName(ctx, plan, t, name) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// liveNames returns the names by which Postfix looks up a table after the migration, as far as they have not been verified yet.
func (p *Plan) liveNames(t *Table) []string {
	var names []string
	for _, u := range t.Uses {
		switch {
		case t.Cache || u.cache:
		case p.isLeave():
			if u.Proxied {
				names = append(names, "proxy:"+t.Name.String())
			}
		case t.Name.Type == dict.RaftType && u.revised != "": // It becomes a mirror.
		case t.Name.Type == dict.RaftType || u.revised == raftPrefix+t.serves:
			names = append(names, raftPrefix+t.serves)
		case t.serves != "":
			names = append(names, t.Name.String())
		case t.Raft != "" && u.StaysBecause == "":
			names = append(names, p.replacement(t, u))
		}
	}
	if t.Mirror != "" {
		names = append(names, t.Mirror)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *Relay) verifyName(ctx context.Context, plan *Plan, t *Table, name string) error {
	sample, err := r.sampleOf(ctx, t)
	if err != nil {
		return err
	}
	expected := func(keys []string) ([]Answer, error) {
		if plan.isLeave() {
			return lookupPostfix(ctx, r.postfix, t.Name.String(), keys)
		}
		return lookupRaft(ctx, r.config.Agent, t.raftTable(), keys, r.Settings.UTF8())
	}
	check, err := compare(sample, nil, func(keys []string) ([]Answer, error) { return lookupPostfix(ctx, r.postfix, name, keys) }, expected)
	if err != nil {
		return err
	}
	if !check.Equal() {
		return fmt.Errorf("%s: %s", name, check.Failure())
	}
	return nil
}

// sampleOf returns a Source whose keys are a sample of a table.
func (r *Relay) sampleOf(ctx context.Context, t *Table) (*Source, error) {
	if t.Source != nil {
		sample := *t.Source
		sample.Kind = SourceText
		sample.extraKeys = nil
		sample.skipKeys = sample.Entries / liveKeys
		return &sample, nil
	}

	// Postfix was already using this table, so it has not been loaded.
	sample := &Source{
		Aliases: t.isAliasTable(),
		all:     func(func(key, value []byte) bool) {},
	}
	err := r.config.Agent.Entries(ctx, t.raftTable(), nil, func(key, _ []byte) error {
		if len(sample.extraKeys) < liveKeys {
			sample.extraKeys = append(sample.extraKeys, string(key))
		}
		return nil
	})
	return sample, err
}
