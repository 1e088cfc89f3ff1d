package fallbacks

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// The methods in this file give traces and checks the answers that the proxymap server would give.

// Has implements mta.Copies.
func (k *Keeper) Has(table string) bool {
	_, hasCopy := k.Copies()[table]
	return hasCopy
}

// IsSuspect implements mta.Copies.
func (k *Keeper) IsSuspect(table string) bool {
	c := k.Copies()[table]
	return k.IsServerSuspect(c) || !k.config.UseOf(c).FailingSince.IsZero()
}

// Lookup implements mta.Copies.
func (k *Keeper) Lookup(table string, key []byte) (fallback.Answer, error) {
	c := k.Copies()[table]
	state, err := k.config.State(c.Table)
	if err != nil {
		return fallback.Answer{}, err
	}
	answer, err := c.Lookup(state, key)
	if err == nil && k.IsDisputed(c, key, answer) {
		return fallback.Answer{}, fmt.Errorf("its fallback copy has an outdated answer for this key: %w", dict.ErrRetry)
	}
	return answer, err
}

// CheckMiss returns an error if a miss would reject a recipient whom the copy of one of the given Postfix tables may lack.
func (k *Keeper) CheckMiss(instance string, miss stale.Miss, tables []string) error {
	rule := k.config.Rule(instance)
	if len(tables) == 0 || rule == nil || rule.WithCopies == nil {
		return nil
	}
	state, err := k.config.State("")
	if err != nil {
		return err
	}
	copies := k.Copies()
	resolving := copies.Resolving(state)
	dependsOn := rule.WithCopies.RejectsOrBounces(miss, resolving, func() stale.Targets { return rule.WithCopies.Targets(resolving) })
	for _, table := range tables {
		if slices.Contains(dependsOn, copies[table].Table) {
			return fmt.Errorf("a fallback copy answers in place of its server; %w", stale.ErrUnknownRecipient)
		}
	}
	return nil
}
