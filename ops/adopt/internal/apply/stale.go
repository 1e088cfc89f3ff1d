package apply

import (
	"context"
	"errors"
	"iter"
	"os"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/client"
	"postraft/ops/staleness/forecast"
	"postraft/ops/staleness/stalerule"
)

// This file tells the operator, at the end of a migration, where a stale table could still lose mail. The agent finds the same for its
// status, but only some time after Postfix has reloaded.

// AddStaleLimits adds a sentence to an outcome for each case in which the configuration, as it is now, does not defer a new recipient.
func (r *Relay) AddStaleLimits(ctx context.Context, host *observe.Host, outcome *Outcome) {
	if host.RejectsStaleRecipients() {
		return // The operator wants no deferrals.
	}
	made, err := r.forecast(ctx)
	if err != nil {
		outcome.Notes = append(outcome.Notes, "cannot tell what happens to new recipients while a table is stale ("+err.Error()+"); see postraft status")
		return
	}
	for _, limit := range made.Gaps {
		if limit.NeedsDeferLookup && host.DeferLookupObstacle != "" {
			continue // The lookup would defer all mail on this host, and the plan has said what to do first.
		}
		if limit.IsMinor {
			outcome.Remarks = append(outcome.Remarks, limit.Text)
		} else {
			outcome.Notes = append(outcome.Notes, limit.Text)
		}
	}
}

func (r *Relay) forecast(ctx context.Context) (forecast.Forecast, error) {
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return forecast.Forecast{}, err
	}
	instance, err := openInstance(ctx, r.master.ConfigDir, status)
	if err != nil {
		return forecast.Forecast{}, err
	}
	defer instance.Close()

	input := stalerule.Instance{Setup: instance.Setup, ReadFile: os.ReadFile, ReadSource: instance.ReadSource}
	input.Mirrors = map[string]string{}
	for _, mirror := range status.Mirrors {
		input.Mirrors[mirror.Target] = mirror.Table
	}
	tables := &agentTables{ctx: ctx, agent: r.config.Agent, exists: map[string]bool{}, answers: map[lookup][]byte{}}
	for _, table := range status.Tables {
		tables.exists[table.Name] = true
		if dict.IsPattern(table.Type) {
			input.PatternTables = append(input.PatternTables, table.Name)
		}
	}
	copies := fallback.Copies{}
	for _, state := range status.Fallbacks {
		copies[state.Table] = fallback.Copy{RaftTable: state.Copy}
	}
	derived := stalerule.Derive(input)
	derived.AddFallbacks(input, copies)
	made := forecast.Make(input.Setup, derived, tables)
	return made, tables.err
}

// agentTables implements forecast.Tables with requests to the agent.
type agentTables struct {
	ctx    context.Context
	agent  *client.Client
	exists map[string]bool

	answers map[lookup][]byte // nil for a miss
	err     error             // of the first request that has failed; no other follows
}

type lookup struct {
	table string
	key   string
}

// errEnough ends a listing early.
var errEnough = errors.New("no more entries are needed")

func (t *agentTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	asked := lookup{table: table, key: string(key)}
	if _, wasAsked := t.answers[asked]; !wasAsked && t.exists[table] && t.err == nil {
		explained, err := t.agent.Get(t.ctx, table, key, false, false)
		t.err = err
		t.answers[asked] = nil
		if explained.Found {
			t.answers[asked] = []byte(explained.Value)
		}
	}
	return t.answers[asked], t.answers[asked] != nil, t.err
}

func (t *agentTables) Entries(table string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if !t.exists[table] || t.err != nil {
			return
		}
		hasEnough := false
		err := t.agent.Entries(t.ctx, table, nil, func(key, value []byte) error {
			hasEnough = !yield(key, value)
			if hasEnough {
				return errEnough
			}
			return nil
		})
		if !hasEnough {
			t.err = err
		}
	}
}
