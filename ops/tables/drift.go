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

// This file finds the changes of others that an apply or an import would revert. It compares three versions of a table, as a merge in git
// does: the base, which was last deployed, the current one, and the wanted one. If the base is unknown, the wanted version stands in for it:
// every difference then looks like a change of others, which is the cautious assumption.

// maxListed limits Drift.Reverts, Applied.Kept and Applied.Hidden.
const maxListed = 200

// A driftSearch has the versions of one table that are compared.
type driftSearch struct {
	name    string
	base    appliedFile
	current *fsm.Table
	wanted  *fsm.Table
	changes iter.Seq[fsm.Change] // from current to wanted
}

// findDrift adds what the change of a table reverts to drift.
func (p *Plan) findDrift(table *TableChange, base appliedFile, drift *Drift) error {
	if table.Creates {
		return nil
	}
	search := driftSearch{name: table.Name, base: base, current: table.payload.Before, wanted: table.After(), changes: table.changes}
	listed := drift.Len()
	if err := p.listDrift(search, drift); err != nil {
		return err
	}
	if base.table == nil && drift.Len() > listed {
		drift.UnknownBase = append(drift.UnknownBase, table.Name)
	}
	return nil
}

// reportKept adds the changes of others that an apply keeps to Result.Applied. They are what the file alone would revert in the merged table.
func (p *Plan) reportKept(name string, merged, file *fsm.Table) error {
	if merged == file {
		return nil
	}
	applied := &p.result.Applied
	kept := Drift{Reverts: applied.Kept, MoreReverts: applied.MoreKept}
	err := p.listDrift(driftSearch{name: name, current: merged, wanted: file, changes: fsm.DiffItems(merged, file)}, &kept)
	applied.Kept = kept.Reverts
	applied.MoreKept = kept.MoreReverts
	return err
}

// listDrift adds the changes of others that the wanted version lacks to drift, with their authors.
func (p *Plan) listDrift(search driftSearch, drift *Drift) error {
	reverts := revertedEntries(search, p.now)
	if dict.IsPattern(search.current.Type) {
		var err error
		reverts, err = p.revertedRules(search)
		if err != nil {
			return err
		}
	}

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
	p.nameAuthors(search.name, queries, drift.Reverts)
	return nil
}

// revertedEntries yields the values of others that the change of a hash table overwrites.
func revertedEntries(search driftSearch, now time.Time) iter.Seq2[Reversal, authorQuery] {
	base := search.base
	return func(yield func(Reversal, authorQuery) bool) {
		// Usually nobody else has written a permanent value, and then no key needs a lookup.
		isUntouched := base.table != nil && !changeset.HasAny(fsm.DiffItems(base.table, search.current))
		if isUntouched && len(base.dated)+search.current.TemporaryLen() == 0 {
			return
		}
		for change := range fsm.ByLayer(search.changes) {
			items := threeway.Items{Base: change.NewItem(), Current: change.OldItem(), Wanted: change.NewItem()}
			isTemporary := items.Current.IsTemporary() || items.Wanted.IsTemporary()
			if isUntouched && !isTemporary {
				continue
			}
			if base.table != nil {
				items.Base = base.item(change.Key)
			}
			// The other value is absent from both Current and Wanted, so it is never overwritten.
			items = items.At(now)
			if !items.Permanent().Overwrites && !items.Temporary().Overwrites {
				continue
			}
			reversal := Reversal{Table: search.name, Key: string(change.Key), Now: valueOrNull(change.Old), File: valueOrNull(change.New)}
			reversal.IsNew = items.Base.Current().Value == nil
			if !yield(reversal, authorQuery{key: reversal.Key, isTemporary: isTemporary}) {
				return
			}
		}
	}
}

// revertedRules yields the rules of others that the change of a pattern table overwrites.
func (p *Plan) revertedRules(search driftSearch) (iter.Seq2[Reversal, authorQuery], error) {
	current := search.current.Permanent()
	deployed := cmp.Or(search.base.table, search.wanted).Permanent()
	if deployed.Digest() == current.Digest() {
		return func(func(Reversal, authorQuery) bool) {}, nil
	}
	rules, err := p.compareRules(search.wanted.Type, deployed, current, search.wanted.Permanent())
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
			reversal := Reversal{Table: search.name, Now: lineOrNull(change.Current), File: lineOrNull(change.Wanted), IsNew: change.Base == ""}
			if !yield(reversal, sought) {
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
