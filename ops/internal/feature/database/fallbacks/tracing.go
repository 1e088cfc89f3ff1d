package fallbacks

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/ops/internal/task"
)

// This file lets traces and checks predict what Postfix gets while an SQL or LDAP server is down. The proxymap server then answers from
// the table's fallback copy, and the methods here give the same answers. They implement mta.Copies.
//
// A table is named as in Postfix, for example mysql:/etc/postfix/alias.cf. Copy.Table is the raft table that holds its copy.

// noTable makes Config.State return the raft tables without checking that a particular one may answer.
const noTable = ""

const (
	// correctionTimeout leaves time for a report to the reader, and for two of its usual syncs.
	correctionTimeout       = 5 * time.Second
	correctionCheckInterval = 200 * time.Millisecond
)

// Has reports whether a table has a fallback copy.
func (k *Keeper) Has(table string) bool {
	_, hasCopy := k.Copies()[table]
	return hasCopy
}

// IsSuspect reports whether the server of a table fails for the node that fills its copy, or for this relay's own lookups.
func (k *Keeper) IsSuspect(table string) bool {
	return k.isFailing(k.standInOf(table))
}

func (k *Keeper) isFailing(c fallback.Copy) bool {
	return k.parts.Readers.IsReaderFailing(c.Table) || !k.parts.Proxy.UseOf(c).FailingSince.IsZero()
}

// Lookup returns the answer of a table's copy. It fails if the copy is unavailable, or if the server has contradicted that answer.
func (k *Keeper) Lookup(table string, key []byte) (fallback.Answer, error) {
	c := k.Copies()[table]
	state, err := k.parts.Node.State(c.Table)
	if err != nil {
		return fallback.Answer{}, err
	}
	answer, err := c.Lookup(state, key)
	if err == nil && k.IsContradicted(c, key, answer) {
		return fallback.Answer{}, fmt.Errorf("its fallback copy has an outdated answer for this key: %w", dict.ErrRetry)
	}
	return answer, err
}

// Contradict treats some answers of the server as if Postfix had got them. It returns when the copy no longer gives other ones, or after
// correctionTimeout. Run must be running.
func (k *Keeper) Contradict(ctx context.Context, table string, ofServer map[string]fallback.Answer) {
	c := k.Copies()[table]
	for key, answer := range ofServer {
		k.Compare(c, []byte(key), answer)
	}

	// The reader may be on another node, so only the raft table shows its work.
	ctx, stop := context.WithTimeout(ctx, correctionTimeout)
	defer stop()
	task.Every(ctx, correctionCheckInterval, func() {
		for key, answer := range ofServer {
			if copied, _ := k.verdictOf(c, []byte(key)); copied.isKnown && !copied.answer.Agrees(answer) {
				return
			}
		}
		stop()
	})
}

// CheckMiss returns an error if the proxymap server would answer a miss with RETRY. That is so if the miss would reject a recipient, who
// may merely be too new for a copy, or if its key is a recently deleted domain. tables are the SQL and LDAP tables in whose place raft
// tables have answered in this trace.
func (k *Keeper) CheckMiss(instance string, miss stale.Miss, tables []string) error {
	for _, table := range tables {
		raftTable := k.standInOf(table).Table
		isMissInTable := miss.Table == table || miss.RaftTable == raftTable
		if isMissInTable && k.IsDeletedDomain(raftTable, miss.Key) {
			return ErrDeletedDomain
		}
	}

	outageRule := k.parts.Rules.Rule(instance).InOutage()
	if len(tables) == 0 || outageRule == nil {
		return nil
	}
	state, err := k.parts.Node.State(noTable)
	if err != nil {
		return err
	}
	current := k.current.Load()
	raftTables := current.copies.Resolving(state) // In this view, a copy reads like an ordinary table.
	targets := func() stale.Targets {
		return k.targets.get(targetInputs{rule: outageRule, state: state, snapshot: current})
	}

	// An entry in one of these raft tables would have made the recipient valid.
	decisive := outageRule.RejectsOrBounces(miss, raftTables, targets)
	for _, table := range tables {
		if slices.Contains(decisive, k.standInOf(table).Table) {
			return fmt.Errorf("a fallback copy answers in place of its server; %w", stale.ErrUnknownRecipient)
		}
	}
	return nil
}
