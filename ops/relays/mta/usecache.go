package mta

// This file answers where the Postfix instances of this host use a table, and caches the answer.

import (
	"context"
	"sync"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
)

// A useCache has the uses of all tables on the host. Finding them takes milliseconds, and each sync of a fallback copy needs them.
type useCache struct {
	mu      sync.Mutex // guards the fields below
	of      *state     // from which byTable was derived
	byTable map[string][]catalog.Use
}

// UsesOf returns the uses of a table in the instances of the host. Its name is without "proxy:". The caller must not modify the result.
func (h *Host) UsesOf(ctx context.Context, table string) ([]catalog.Use, error) {
	s, err := h.lastScan(ctx)
	if err != nil {
		return nil, err
	}
	h.uses.mu.Lock()
	defer h.uses.mu.Unlock()
	if h.uses.of != s {
		h.uses.of = s
		h.uses.byTable = s.usesByTable()
	}
	return h.uses.byTable[table], nil
}

// usesByTable examines the last good snapshot of each instance.
func (s *state) usesByTable() map[string][]catalog.Use {
	byTable := map[string][]catalog.Use{}
	for _, dir := range s.own {
		lastGood := s.entries[dir].lastGood
		if !lastGood.isKnown() {
			continue
		}
		setup := Setup{Config: lastGood.config}
		for _, use := range setup.Uses() {
			table := dict.TrimProxy(use.Table)
			byTable[table] = append(byTable[table], use)
		}
	}
	return byTable
}
