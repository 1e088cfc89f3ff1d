package service

import (
	"context"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
	"postraft/ops/service/internal/tenant"
	"postraft/ops/tables"
)

// maxGuessScan limits the entries that are read to guess the role of a table, which happens for each write.
const maxGuessScan = 10_000

// guardTenant refuses the entries with which a token for some domains would affect other domains, or the relay itself. Forcing
// does not help.
//
// It reads the current tables without pinning them. They only inform a guess, and pinning would serialize all tenants.
func guardTenant(r *inspection) error {
	session := r.session
	if !session.rights.HasDomains() {
		return nil
	}
	relays := session.service.config.Relays.Usage(r.ctx)
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx) // some uses may be missing
	}

	state := session.node.FSM().State()
	return r.eachTable(func(change *tables.TableChange) error {
		current, exists := state.Table(change.Name)
		if !exists {
			return nil // the commit reports that
		}
		rules := session.TenantRules(relays, change.Name, current)
		for key, value := range change.Writes() {
			// A harmless temporary value must not let the tenant replace what it covers.
			item := current.Item(key)
			for _, old := range [][]byte{item.Permanent.Value, item.Temporary.Value} {
				if err := rules.Check(key, old, value); err != nil {
					return api.ReasonAffectsOthers.Errorf("the token %s is limited to domains, and may not make this change to table %s: %v",
						session.rights.Name(), change.Name, err)
				}
			}
		}
		return nil
	})
}

// TenantRules returns what a token for some domains may write to a table.
func (s *Session) TenantRules(relays catalog.Usage, name string, table *fsm.Table) tenant.Rules {
	rules, isConfigured := tenant.Configured(relays.Uses(name))
	if !isConfigured {
		return tenant.Guessed(s.guessFromOthers(name, table.Permanent()))
	}
	return rules
}

// guessFromOthers guesses the role of a table from the permanent entries that the caller cannot change. Only if it finds none, the
// caller's own entries decide.
func (s *Session) guessFromOthers(name string, table *packed.Table) catalog.Entry {
	// The aliases of local(8) reach Postfix through a mirror, so main.cf never names their table.
	for _, user := range []string{"postmaster", "root"} {
		if _, found := table.Get([]byte(user)); found {
			return catalog.Named("alias_maps")
		}
	}

	owns := s.node.Owner(name)
	hasOthers := false
	guess := role.GuessFrom(func(yield func(key, value []byte) bool) {
		scanned := 0
		for key, value := range table.All() {
			scanned++
			if scanned > maxGuessScan {
				return
			}
			if owns(key) {
				continue
			}
			hasOthers = true
			if !yield(key, value) {
				return
			}
		}
	})
	if !hasOthers {
		return role.GuessFrom(table.All())
	}
	return guess
}
