package apply

// A migration tests a name such as proxy:raft:virtual by looking up the same keys twice: through Postfix, and directly in the raft table.
// Some of the keys exist in the raft table, and some are missing from it. Normally, all answers must be equal. But a healthy relay can give
// other answers for these reasons, and the test must not fail because of them:
//
//   - The raft table is synchronized from an SQL or LDAP table, which is called its original. Postfix's lookup can reach the original,
//     whose entries may have changed since the last sync.
//   - The raft table is stale: it may lack recent changes. The relay then defers an unknown recipient with a temporary failure.
//   - The SQL or LDAP server of another table has had an outage. The relay then defers an unknown recipient in every table.
//
// chooseComparison decides how much can be compared, and verifyName makes the comparison.

import (
	"context"
	"strings"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// A comparison says how much of Postfix's answers must equal those of a raft table.
type comparison int

const (
	// compareAllKeys requires equal answers for both existing and missing keys.
	compareAllKeys comparison = iota

	// compareExistingKeys requires equal answers for the keys that exist in the raft table. Postfix is not queried for missing keys.
	compareExistingKeys

	// probeAndCompareExistingKeys also requires that a lookup of probeKey does not fail. This tests even an empty table.
	probeAndCompareExistingKeys

	// lookUpExistingKeys requires only that the lookups of existing keys do not fail. Postfix's answers are ignored.
	lookUpExistingKeys
)

// relayConditions has the facts that decide how much can be compared.
type relayConditions struct {
	hasOriginalOnServer map[string]bool // by raft table, including those of earlier migrations
	isStale             map[string]bool // by raft table; a table is stale if an import was refused, for example
	hasFallbackCopies   bool
}

// readConditions queries the agent. Its status describes all tables, so a caller does not repeat this for each of them.
func (r *Relay) readConditions(ctx context.Context, p *plan.Plan) relayConditions {
	status, _ := r.config.Agent.Status(ctx) // The lookups that follow report a failure of the agent.
	conditions := relayConditions{
		hasOriginalOnServer: map[string]bool{},
		isStale:             map[string]bool{},
		hasFallbackCopies:   len(status.Fallbacks) > 0,
	}
	for raftTable := range p.Originals(p.Shared()) {
		conditions.hasOriginalOnServer[raftTable] = true
	}
	for _, stale := range status.StaleTables {
		conditions.isStale[stale.Table] = true
	}
	return conditions
}

// verifyName fails unless Postfix gets the answers of a table's raft table under the given name.
func (r *Relay) verifyName(ctx context.Context, conditions relayConditions, t *plan.Table, name string, sample *load.Source) error {
	raftTable := t.AnsweredBy()
	askRaft := func(keys []string) ([]load.Answer, error) {
		return load.Raft(ctx, r.config.Agent, raftTable, keys, r.Host.Settings.UTF8())
	}
	askPostfix := verify.AskPostfix(ctx, r.postfix, name)

	var actual verify.Lookup
	switch conditions.chooseComparison(raftTable, name) {
	case compareAllKeys:
		actual = askPostfix
	case compareExistingKeys:
		actual = askPostfixForExistingKeys(askRaft, askPostfix)
	case probeAndCompareExistingKeys:
		if _, err := askPostfix([]string{probeKey}); err != nil {
			return err
		}
		actual = askPostfixForExistingKeys(askRaft, askPostfix)
	case lookUpExistingKeys:
		actual = askPostfixForErrorsOnly(askRaft, askPostfix)
	}
	return compareAnswers(name, sample, actual, askRaft)
}

// chooseComparison returns the strictest comparison that a healthy relay passes when Postfix looks up a raft table under the given name.
func (c relayConditions) chooseComparison(raftTable, name string) comparison {
	hasOriginalOnServer := c.hasOriginalOnServer[raftTable]
	namesRaftTable := strings.HasPrefix(name, observe.RaftPrefix)
	relayUsesServers := len(c.hasOriginalOnServer) > 0 || c.hasFallbackCopies

	switch {
	case hasOriginalOnServer && namesRaftTable:
		return lookUpExistingKeys // The answers may come from the original.
	case hasOriginalOnServer || c.isStale[raftTable]:
		return compareExistingKeys // A missing key may be found in the original, or be deferred.
	case relayUsesServers:
		return probeAndCompareExistingKeys // A missing key may be deferred because of an outage.
	default:
		return compareAllKeys
	}
}

// askPostfixForExistingKeys returns a lookup that gives Postfix's answer for each key that exists in the raft table, and "not found" for
// each other key.
func askPostfixForExistingKeys(askRaft, askPostfix verify.Lookup) verify.Lookup {
	return func(keys []string) ([]load.Answer, error) {
		answers, err := askRaft(keys)
		if err != nil {
			return nil, err
		}
		var existingKeys []string
		var positions []int // the index of each existing key in keys
		for i, answer := range answers {
			if answer.Found {
				existingKeys = append(existingKeys, keys[i])
				positions = append(positions, i)
			}
		}
		fromPostfix, err := askPostfix(existingKeys)
		if err != nil {
			return nil, err
		}
		for i, position := range positions {
			answers[position] = fromPostfix[i]
		}
		return answers, nil
	}
}

// askPostfixForErrorsOnly returns a lookup that fails if Postfix cannot look up the existing keys, and otherwise gives the answers of the
// raft table.
func askPostfixForErrorsOnly(askRaft, askPostfix verify.Lookup) verify.Lookup {
	askForExistingKeys := askPostfixForExistingKeys(askRaft, askPostfix)
	return func(keys []string) ([]load.Answer, error) {
		if _, err := askForExistingKeys(keys); err != nil {
			return nil, err
		}
		return askRaft(keys)
	}
}
