package fallbacks

import (
	"context"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/ops/host/task"
	"postraft/proxy"
)

// This file lets traces and checks predict what Postfix gets while an SQL or LDAP server is down. The proxymap server then answers from
// the table's fallback copy, which the methods here read. They implement mta.Copies. Whether Postfix would get such an answer is for the
// proxymap server to say; see Predict.
//
// A table is named as in Postfix, for example mysql:/etc/postfix/alias.cf. Copy.RaftTable holds its copy.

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
	return k.parts.Readers.IsReaderFailing(c.RaftTable) || !k.parts.Proxy.UseOf(c).FailingSince.IsZero()
}

// Lookup returns the answer of a table's copy. It fails if the copy is unavailable, or if the server has contradicted that answer.
func (k *Keeper) Lookup(table string, key []byte) (fallback.Answer, error) {
	c := k.Copies()[table]
	state, err := k.parts.Node.State(c.RaftTable)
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

// Predict says whether the proxymap server would defer a lookup instead of giving Postfix its answer.
func (k *Keeper) Predict(lookup proxy.SimulatedLookup) proxy.Prediction {
	return k.parts.Proxy.Predict(lookup, func(rule *stale.Rule, stored fallback.Tables) stale.Targets {
		return k.targets.get(targetInputs{rule: rule, state: stored, snapshot: k.current.Load()})
	})
}
