package tables

import (
	"cmp"
	"iter"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// This file finds the changes of others that an apply would revert. It compares three versions of a table, as a merge in git does: the
// base, which the last apply has left, the current one, and the file. If the base is unknown, the file stands in for it: every
// difference then looks like a change of others, which is the cautious assumption.

// maxListed limits Drift.Reverts and Applied.Hidden.
const maxListed = 200

// Drift lists the changes of others that an apply or an import reverts.
type Drift struct {
	Reverts     []Reversal `json:"reverts,omitempty"`
	MoreReverts int        `json:"more_reverts,omitempty"` // that are not listed

	// UnknownBase names the tables whose last deployment is unknown, so that each difference from the file is among the reverts.
	UnknownBase []string `json:"unknown_base,omitempty"`
}

// Len returns the number of reverted changes.
func (d Drift) Len() int {
	return len(d.Reverts) + d.MoreReverts
}

// A Reversal is an entry, or a rule of a pattern table, that somebody else has changed since the last apply or import.
type Reversal struct {
	Table string  `json:"table"`
	Key   string  `json:"key"`     // empty for a rule
	Now   *string `json:"current"` // null if there is no entry
	File  *string `json:"file"`    // likewise

	// These describe that change, as in an Event. They are zero if the history no longer has it.
	Index uint64    `json:"index,omitempty"`
	Time  time.Time `json:"time,omitzero"`
	Way   string    `json:"way,omitempty"`
	Node  string    `json:"node,omitempty"`
	Token string    `json:"token,omitempty"`
	User  string    `json:"user,omitempty"`
}

func (p *Plan) findDrift(table *TableChange, base applyBase, drift *Drift) error {
	if table.Creates {
		return nil
	}
	reverts := revertedEntries(table, base)
	if dict.IsPattern(table.payload.Before.Type) {
		var err error
		reverts, err = revertedRules(table, base)
		if err != nil {
			return err
		}
	}

	inOtherTables := drift.Len()
	var queries []authorQuery
	for reversal, query := range reverts {
		if len(drift.Reverts) == maxListed {
			drift.MoreReverts++
			continue
		}
		query.position = len(drift.Reverts)
		queries = append(queries, query)
		drift.Reverts = append(drift.Reverts, reversal)
	}
	if base.table == nil && drift.Len() > inOtherTables {
		drift.UnknownBase = append(drift.UnknownBase, table.Name)
	}
	p.nameAuthors(table.Name, queries, drift.Reverts)
	return nil
}

// revertedEntries yields the values of others that the change of a hash table overwrites.
func revertedEntries(table *TableChange, base applyBase) iter.Seq2[Reversal, authorQuery] {
	return func(yield func(Reversal, authorQuery) bool) {
		// Usually nobody else has written a permanent value, and then no key needs a lookup.
		isUntouched := base.table != nil && !changeset.HasAny(fsm.DiffItems(base.table, table.payload.Before))
		if isUntouched && len(base.dated)+table.payload.Before.TemporaryLen() == 0 {
			return
		}
		for change := range fsm.ByLayer(table.changes) {
			items := threeway.Items{Base: change.NewItem(), Current: change.OldItem(), Wanted: change.NewItem()}
			isTemporary := items.Current.IsTemporary() || items.Wanted.IsTemporary()
			if isUntouched && !isTemporary {
				continue
			}
			if base.table != nil {
				items.Base = base.item(change.Key)
			}
			// The other value is absent from both Current and Wanted, so it is never overwritten.
			items = items.At(table.plan.now)
			if !items.Permanent().Overwrites && !items.Temporary().Overwrites {
				continue
			}
			reversal := Reversal{Table: table.Name, Key: string(change.Key), Now: valueOrNull(change.Old), File: valueOrNull(change.New)}
			if !yield(reversal, authorQuery{key: reversal.Key, isTemporary: isTemporary}) {
				return
			}
		}
	}
}

// revertedRules yields the rules of others that the change of a pattern table overwrites.
func revertedRules(table *TableChange, base applyBase) (iter.Seq2[Reversal, authorQuery], error) {
	current := table.payload.Before.Permanent()
	deployed := cmp.Or(base.table, table.After()).Permanent()
	if deployed.Digest() == current.Digest() {
		return func(func(Reversal, authorQuery) bool) {}, nil
	}
	rules, err := table.plan.compareRules(table.After().Type, deployed, current, table.After().Permanent())
	if err != nil {
		return nil, err
	}
	return func(yield func(Reversal, authorQuery) bool) {
		for change := range rules.Theirs() {
			if !change.Overwrites {
				continue
			}
			sought := authorQuery{currentLine: change.Current, baseLine: change.Base}
			if change.Network.IsValid() {
				sought.key = string(pattern.AppendNetwork(nil, change.Network))
			}
			if !yield(Reversal{Table: table.Name, Now: lineOrNull(change.Current), File: lineOrNull(change.Wanted)}, sought) {
				return
			}
		}
	}, nil
}

// compareRules parses the lines of three versions of a pattern table, subject to the memory budget.
func (p *Plan) compareRules(typ string, base, current, wanted *packed.Table) (*threeway.Rules, error) {
	// Once the parsed rules exist, the budget finds them in the heap.
	memory := p.memory.Sibling()
	defer memory.Release()
	for _, lines := range []*packed.Table{base, current, wanted} {
		if err := memory.Reserve(lines.Bytes() + int64(lines.Len())*threeway.BytesPerLine); err != nil {
			return nil, err
		}
	}
	return threeway.NewRules(typ, pattern.Text(base.After(nil)), pattern.Text(current.After(nil)), pattern.Text(wanted.After(nil))), nil
}

func valueOrNull(value []byte) *string {
	if value == nil {
		return nil
	}
	return new(string(value))
}

func lineOrNull(line string) *string {
	if line == "" {
		return nil
	}
	return &line
}
