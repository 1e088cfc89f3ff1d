package sourcesync

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// A proposal is an import that was refused alone, and waits for those of other tables; see together.go. It is kept as a difference, which
// is usually small enough to be sent to another node. Notes and temporary values follow with the table's own next import.
//
// Invariant: a proposal applies only to the entries for which it was made, so it cannot revert a later change.
type proposal struct {
	Table string `json:"table"`
	Base  string `json:"base"` // the digest of those permanent entries
	Edits []edit `json:"edits"`
}

// An edit gives a key a value, or deletes the key if Value is nil.
type edit struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

func newProposal(table string, base, wanted *packed.Table) proposal {
	p := proposal{Table: table, Base: base.Digest().String()}
	for change := range fsm.Diff(base, wanted) {
		p.Edits = append(p.Edits, edit{Key: bytes.Clone(change.Key), Value: bytes.Clone(change.New)})
	}
	return p
}

func (p proposal) appliesTo(state *fsm.State) bool {
	table, exists := state.Table(p.Table)
	return exists && table.Permanent().Digest().String() == p.Base
}

// importAt returns the proposed import. The proposal must apply to the state.
func (p proposal) importAt(state *fsm.State) *tables.ImportTable {
	table, _ := state.Table(p.Table)
	editor := table.Permanent().Edit()
	for _, e := range p.Edits {
		if e.Value == nil {
			editor.Delete(e.Key)
		} else {
			editor.Put(e.Key, e.Value)
		}
	}
	return &tables.ImportTable{
		Table:   p.Table,
		Options: tables.ImportOptions{Type: table.Type},
		Entries: editor.Table().All(),
		ReadAt:  state,
	}
}

// A proposalStore holds the latest proposal of this node for each table. The zero value has none, and it is safe for concurrent use.
type proposalStore struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]proposal
}

func (s *proposalStore) add(p proposal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byTable == nil {
		s.byTable = map[string]proposal{}
	}
	s.byTable[p.Table] = p
}

func (s *proposalStore) withdraw(table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byTable, table)
}

func (s *proposalStore) all() []proposal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.byTable))
}

// collectProposals returns the proposals in the cluster that apply to a state, except those for one table. There is at most one for each
// table. A node that does not answer is skipped, because a refused import is tried again.
func (c *Coordinator) collectProposals(ctx context.Context, state *fsm.State, except string) []proposal {
	known := c.site.Load()
	var ids []string
	for _, table := range known.importedTables() {
		if table != except {
			ids = append(ids, known.importersOf(table)...)
		}
	}

	byTable := map[string]proposal{}
	for id, answered := range c.askEach(ctx, ids, question{Proposals: true}) {
		if answered == nil {
			continue
		}
		for _, p := range answered.Proposals {
			if p.Table != except && p.appliesTo(state) && slices.Contains(known.importersOf(p.Table), id) {
				byTable[p.Table] = p
			}
		}
	}
	return slices.Collect(maps.Values(byTable))
}
