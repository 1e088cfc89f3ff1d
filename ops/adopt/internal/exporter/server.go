package exporter

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// An SQL or LDAP table gets no entries in a revert, because its server has them. But Postfix has not used its file for that table
// since the migration. The password may have been changed only in the agent's .cf copy, or Postfix's driver may have been removed. After
// the switch, every lookup would then fail. So the table is tested first, with Postfix's own file and driver.

// maxProbeKeys limits the keys of a raft table that are looked up on its server. Each one costs a query.
const maxProbeKeys = 200

// testServer sets the Check and the ProbeKeys of a table on a server.
func (e *Export) testServer(ctx context.Context, t *plan.Table) {
	known := e.sampleEntries(t.RaftTable)
	// Postfix sends no query for a key that lacks a part which the query needs, so there is an invented key of each form.
	t.ProbeKeys = append(slices.Sorted(maps.Keys(known)), "postraft-probe@example.com", "postraft-probe.example.com")
	answers, err := load.AskPostmap(ctx, e.postfix, t.Name.String(), t.ProbeKeys)
	if err != nil {
		t.Check = verify.FailedCheck(err)
		return
	}

	t.Check = &verify.Check{Keys: len(t.ProbeKeys), Absent: len(t.ProbeKeys) - len(known), Differences: []verify.Difference{}}
	changed := map[string]load.Answer{}
	for i, key := range t.ProbeKeys[:len(known)] {
		if answers[i].Found {
			t.Check.Found++
		}
		if answers[i].Value != known[key] {
			changed[key] = answers[i]
		}
	}
	if len(known) > 0 && t.Check.Found == 0 {
		t.Check.Error = fmt.Sprintf("Postfix finds none of %d keys that the raft table has", len(known))
	} else if len(changed) > 0 {
		e.explainChanges(ctx, t, changed)
	}
}

// sampleEntries returns evenly spaced entries of a raft table. There are none if the table is not available.
func (e *Export) sampleEntries(raftTable string) map[string]string {
	sample := map[string]string{}
	if e.cluster.State == nil {
		return sample
	}
	table, exists := e.cluster.Table(raftTable)
	if !exists {
		return sample
	}
	entries := table.Permanent()
	stride := entries.Len()/maxProbeKeys + 1
	position := 0
	for key, value := range entries.All() {
		if position%stride == 0 && !bytes.ContainsAny(key, "\n\x00") {
			sample[string(key)] = string(value)
		}
		position++
	}
	return sample
}

// explainChanges decides about the keys for which Postfix gets other answers than the raft table has. They are harmless if the raft
// table merely lags behind the server. That is so if the agent's query now gives the same answers as Postfix's.
func (e *Export) explainChanges(ctx context.Context, t *plan.Table, changed map[string]load.Answer) {
	keys := slices.Sorted(maps.Keys(changed))
	current, err := e.askSource(ctx, t, keys)
	if err != nil {
		t.AddNote(fmt.Sprintf("the server answers differently from the raft table %s, whose source does not work, for: %s",
			t.RaftTable, verify.Abridge(keys)))
		return
	}
	for i, key := range keys {
		if current[i] != changed[key] {
			t.Check.Differ++
			t.Check.Differences = append(t.Check.Differences, verify.Difference{Key: key, Postfix: changed[key], Raft: current[i]})
		}
	}
}

// askSource returns the answers that the raft table would give after a sync.
func (e *Export) askSource(ctx context.Context, t *plan.Table, keys []string) ([]load.Answer, error) {
	isUTF8 := e.revert.Settings.UTF8()
	source, err := load.Table(ctx, e.postfix, t.Name, isUTF8)
	if err != nil {
		return nil, err
	}
	return source.Lookup(keys, isUTF8)
}
