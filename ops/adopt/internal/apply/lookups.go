package apply

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/internal/verify"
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
func (r *Relay) verifyPrepared(ctx context.Context, p *plan.Plan) error {
	err := rollout.Retry(ctx, settleTimeout, func() error {
		answers, err := load.Postfix(ctx, r.postfix, probeTable, []string{"key"})
		if err == nil && !answers[0].Found {
			return fmt.Errorf("%s has no answer; see the mail log", probeTable)
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.verifyLookups(ctx, p)
}

// verifyLookups fails unless each table of a plan answers as it should.
func (r *Relay) verifyLookups(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		for _, name := range liveNames(p, t) {
			err := rollout.Retry(ctx, settleTimeout, func() error { return r.verifyName(ctx, p, t, name) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// liveNames returns the names by which Postfix looks up a table after the migration, as far as they have not been verified yet.
func liveNames(p *plan.Plan, t *plan.Table) []string {
	var names []string
	for _, u := range t.Uses {
		switch {
		case t.SkipsEntries || u.IsCache:
		case p.IsWayBack():
			if u.Proxied {
				names = append(names, "proxy:"+t.Name.String())
			}
		case t.Name.Type == dict.RaftType && u.UpgradedName != "": // It becomes a mirror.
		case t.Name.Type == dict.RaftType || u.UpgradedName == observe.RaftPrefix+t.MigratedTo:
			names = append(names, observe.RaftPrefix+t.MigratedTo)
		case t.MigratedTo != "":
			names = append(names, t.Name.String())
		case t.RaftTable != "" && u.StaysBecause == "":
			names = append(names, p.NameIn(t, u))
		}
	}
	if t.Mirror != "" {
		names = append(names, t.Mirror)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *Relay) verifyName(ctx context.Context, p *plan.Plan, t *plan.Table, name string) error {
	sample, err := r.sampleOf(ctx, t)
	if err != nil {
		return err
	}
	expected := func(keys []string) ([]load.Answer, error) {
		if p.IsWayBack() {
			return load.Postfix(ctx, r.postfix, t.Name.String(), keys)
		}
		return load.Raft(ctx, r.config.Agent, t.AnsweredBy(), keys, r.Host.Settings.UTF8())
	}
	check, err := verify.Compare(sample, nil, verify.AskPostfix(ctx, r.postfix, name), expected)
	if err != nil {
		return err
	}
	if !check.Equal() {
		return fmt.Errorf("%s: %s", name, check.Failure())
	}
	return nil
}

// sampleOf returns a Source whose keys are a sample of a table.
func (r *Relay) sampleOf(ctx context.Context, t *plan.Table) (*load.Source, error) {
	if t.Source != nil {
		sample := *t.Source
		sample.Kind = load.SourceText
		sample.ExtraKeys = nil
		sample.SkipKeys = sample.Entries / liveKeys
		return &sample, nil
	}

	// Postfix was already using this table, so it has not been loaded.
	sample := &load.Source{
		Aliases: t.IsAliasTable(),
		All:     func(func(key, value []byte) bool) {},
	}
	err := r.config.Agent.Entries(ctx, t.AnsweredBy(), nil, func(key, _ []byte) error {
		if len(sample.ExtraKeys) < liveKeys {
			sample.ExtraKeys = append(sample.ExtraKeys, string(key))
		}
		return nil
	})
	return sample, err
}
