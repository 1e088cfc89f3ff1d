package tables

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// bulkChanges is the number of changed entries above which a condition for each is a large part of the cost of a commit.
const bulkChanges = 10_000

// A content is what an import or a restore wants a table to hold.
type content struct {
	table  string
	before *fsm.Table // the caller's part of the current table; nil if there is no table
	after  *fsm.Table // that part as it is to be
	values int        // how many values the caller has supplied, for the counts

	// action installs after as a whole. The keys in items then still need their new items.
	action fsm.Action
	items  iter.Seq[fsm.Change]
	merged *packed.Table // the entries for fsm.ActionMerge

	// mayWriteBlindly is true if action does what the caller wants, whatever the permanent values of before are.
	mayWriteBlindly bool
}

// countUnchanged returns how many of the supplied values the table already has.
func (c content) countUnchanged(changed changeset.Counts) int {
	return max(0, c.values-changed.Added-changed.Changed)
}

// addContent adds the change that gives a table a content, and sets Result.Import.
//
// A hash table normally gets only the keys that differ. That is the same as replacing it only while its other permanent values stay as
// they were compared, so the commit depends on those. After a conflict it no longer does: with mayWriteBlindly, a content is then sent as a
// whole, and any other depends only on the keys that it changes. So no writer of other keys can starve an import.
func (p *Plan) addContent(c content) (*TableChange, changeset.Counts, error) {
	if err := p.checkContent(c); err != nil {
		return nil, changeset.Counts{}, err
	}
	changes := changeset.Between(c.before, c.after)
	counted := changes
	if c.before != nil && c.before.Type == dict.TypeHash {
		counted = fsm.DiffForCounting(c.before, c.after)
	}
	changed := changeset.Count(counted)
	version := changeset.VersionOf(c.before)
	p.result.Import = ImportResult{
		Table:     c.table,
		Added:     changed.Added,
		Changed:   changed.Changed,
		Removed:   changed.Removed,
		Uncovered: changed.Uncovered,
		Unchanged: c.countUnchanged(changed),
		Version:   version,
		Was:       version,
	}

	var table *TableChange
	switch {
	case c.changesFolding():
		// The keys and the setting must change atomically.
		table = p.addReplacement(c.table, fsm.ActionRestore, c.after)
		p.Read(c.table)
	case c.before != nil && changed.Total() == 0 && !p.replacesPostfixCache(c):
		table = p.addEdit(c.table, changeset.None)
	case c.before == nil || dict.IsPattern(c.after.Type) || p.prefersWhole(c, changed):
		table = p.addReplacement(c.table, c.action, c.after)
		table.changes = changes
		table.payload.Writes = c.items
		table.payload.Merged = c.merged
		table.Structural = c.before == nil || dict.IsPattern(c.after.Type)
		if !c.mayWriteBlindly {
			p.readReplaced(c)
		}
	default:
		table = p.addEdit(c.table, changes)
		if !p.node.hasDomains() {
			table.payload.After = c.after
			table.payload.WritesAllChanges = !c.before.Settings.IsCache() // The writes to a cache may get evictions later.
		}
		if p.attempt != afterConflict {
			p.dependOnPermanent(c.table)
		}
	}
	table.payload.IsBulk = changed.Total() > bulkChanges
	return table, changed, nil
}

// checkContent returns an error if the caller cannot give the table this content.
func (p *Plan) checkContent(c content) error {
	if p.node.hasDomains() && (c.before == nil || dict.IsPattern(c.before.Type) || c.changesFolding()) {
		return p.node.otherDomain("it cannot create a table, or change how a table folds its keys")
	}
	if c.before != nil && c.before.Type != c.after.Type {
		return fmt.Errorf("%w: %s is of type %s", fsm.ErrExists, c.table, c.before.Type)
	}
	return nil
}

func (c content) changesFolding() bool {
	return c.before != nil && c.before.Settings.NoUTF8 != c.after.Settings.NoUTF8
}

// replacesPostfixCache reports whether an operator imports or restores a cache of verify(8) or postscreen(8). That is committed even if no
// entry differs, because it makes the relays discard the writes that they have buffered for the cache.
func (p *Plan) replacesPostfixCache(c content) bool {
	isByOperator := p.way == fsm.WayImport || p.way == fsm.WayRestore
	return isByOperator && p.mayReplaceWhole(c) && p.isPostfixCache(c.table, c.before)
}

// mayReplaceWhole reports whether a content may be sent as a whole. The history of a replacement does not list its entries, which a caller
// with a precondition has seen and may want to undo one by one.
func (p *Plan) mayReplaceWhole(c content) bool {
	return c.mayWriteBlindly && !p.isConditional && !p.node.hasDomains()
}

// prefersWhole reports whether a hash table is better replaced than edited. An edit without changes would commit nothing.
func (p *Plan) prefersWhole(c content, changed changeset.Counts) bool {
	if !p.mayReplaceWhole(c) {
		return false
	}
	if p.attempt == afterConflict || changed.Total() == 0 {
		return true
	}
	return changed.Bytes > cmp.Or(c.merged, c.after.Table).Bytes()/2 && !changeset.HasAny(c.items)
}

// readReplaced makes the replacement of a whole table depend on what it replaces.
func (p *Plan) readReplaced(c content) {
	if c.before == nil {
		p.Read(c.table)
	} else {
		p.dependOnText(c.table)
	}
}

// renewAfterCommit makes the plan renew the imported entries of a table with expire-after.
func (p *Plan) renewAfterCommit(name string, imported *packed.Table) {
	if before := p.Peek(name); imported == nil || before == nil || before.Settings.ExpireAfter == 0 {
		return
	}
	p.afterCommit = func(ctx context.Context) error {
		if err := p.node.renew(ctx, name, p.way, imported); err != nil {
			return unfinishedError("the table has all entries, but some may expire too early", err)
		}
		return nil
	}
}
