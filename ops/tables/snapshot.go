package tables

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/fallback"
	"postraft/dict/pattern"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/commit"
)

// SaveSnapshot writes a snapshot of all tables of this node to w. It is for programs that embed a node. The agent uses SaveSnapshot of
// package service instead, which also records the sources of the tables.
func (n Node) SaveSnapshot(_ context.Context, w io.Writer) error {
	state, err := n.State()
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	return fsm.WriteSnapshot(w, state, n.SnapshotHeader())
}

// SnapshotHeader returns the header for a snapshot file that this node writes now.
func (n Node) SnapshotHeader() fsm.SnapshotHeader {
	return fsm.SnapshotHeader{
		Created: time.Now().UTC().Format(time.RFC3339),
		Node:    n.Name(),
		Program: n.Version(),
	}
}

// LoadSnapshot is the Operation that atomically replaces tables with those of a snapshot file. The
// whole file is verified first. A restored table gets the type, entries and settings that it has
// in the snapshot.
type LoadSnapshot struct {
	Snapshot io.Reader

	// Tables names the tables to restore. If it is empty, all are restored, and tables that are
	// not in the snapshot are dropped. The cluster then keeps its tokens, its fallback copies, and its empty
	// last tables (see package stale).
	Tables []string

	// Memory limits the verification of pattern tables, which precedes the plan. Nil means no limit.
	Memory *budget.Reservation

	restored    []string
	sources     map[string]string     // of the restored tables that had one
	usedBy      map[string][]string   // see fsm.SiteFacts
	content     map[string]*fsm.Table // verified, by table name
	writeOrders map[string][][]byte   // keys of each cache, least recently written first
}

// Targets implements Operation.
func (op *LoadSnapshot) Targets() []Target {
	return tableTargets(op.Tables...)
}

// Restored returns the sorted names of the tables that the operation takes from the snapshot.
func (op *LoadSnapshot) Restored() []string {
	return op.restored
}

// Sources returns the sources that the restored tables had when the snapshot was saved, by table.
func (op *LoadSnapshot) Sources() map[string]string {
	return op.sources
}

// UsersOf returns a new slice of the Postfix parameters and restrictions that the snapshot has recorded for a table.
func (op *LoadSnapshot) UsersOf(table string) []string {
	return slices.Clone(op.usedBy[table])
}

func (op *LoadSnapshot) request() Request {
	return Request{Privilege: OperatesCluster}
}

func (op *LoadSnapshot) validate() error {
	snapshot, err := fsm.ReadSnapshot(op.Snapshot)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	names := slices.Clone(op.Tables)
	if len(names) == 0 {
		for name := range snapshot.State.Each() {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	op.usedBy = snapshot.UsedBy
	op.sources = map[string]string{}
	op.content = map[string]*fsm.Table{}
	op.writeOrders = map[string][][]byte{}
	for _, name := range slices.Compact(names) {
		table, ok := snapshot.State.Table(name)
		if !ok {
			return invalidf("the snapshot has no table %s", name)
		}
		if err := checkEntries(op.Memory, table); err != nil {
			return fmt.Errorf("restore snapshot: table %s: %w", name, err)
		}
		op.content[name] = table
		op.writeOrders[name] = snapshot.WriteOrder(name)
		if source := snapshot.Sources[name]; source != "" {
			op.sources[name] = source
		}
	}
	return nil
}

func (op *LoadSnapshot) plan(p *Plan) error {
	p.Forced = true
	p.way = fsm.WaySnapshot
	p.dropsOthers = len(op.Tables) == 0
	op.restored = slices.Sorted(maps.Keys(op.content))
	keepsTokens := p.dropsOthers && p.Peek(dict.TokenTable) != nil
	if keepsTokens {
		op.keepTokens(p)
	}

	fallbacks, err := p.fallbacksToKeep()
	if err != nil {
		return err
	}
	for _, name := range op.restored {
		content := cmp.Or(fallbacks[name], op.content[name])
		p.addRestoredTable(name, withoutExpired(content, p.now))
		if err := p.planBaseFromSnapshot(name, content); err != nil {
			return err
		}
	}
	for _, info := range p.state.Tables() {
		if !p.dropsOthers || slices.Contains(op.restored, info.Name) || dict.IsReserved(info.Name) {
			continue
		}
		content := fallbacks[info.Name]
		if stale.IsLastTable(info.Name) {
			content = fsm.DraftTable(&packed.Table{}, info.Type, info.Settings.Settings) // Postfix would defer mail without the table.
		}
		p.addRestoredTable(info.Name, content)
	}

	p.onRelease = func() { op.content = nil }
	p.afterCommit = func(ctx context.Context) error {
		for _, name := range op.restored {
			if err := p.node.restoreWriteOrder(ctx, name, op.writeOrders[name]); err != nil {
				state := "all entries are restored, but not the order of the cache " + name
				return fmt.Errorf("restore snapshot: %w", unfinishedError(state, err))
			}
		}
		return nil
	}
	return nil
}

// keepTokens takes the tokens out of a restore of all tables, so that it neither revives a revoked token nor ends a newer one. A cluster
// whose last token was revoked has an empty table of tokens, and keeps that. A rebuilt cluster has none, and gets that of the snapshot.
//
// The commit drops every table that it does not write, so it writes the present tokens again. It depends on them, because it must not
// revert a revocation that is made while the tables are being sent.
func (op *LoadSnapshot) keepTokens(p *Plan) {
	present := p.Read(dict.TokenTable)
	p.addReplacement(dict.TokenTable, fsm.ActionRestore, present)

	saved := op.content[dict.TokenTable]
	p.result.SkippedTokens = saved != nil && !hasSameContent(saved, present)
	op.restored = slices.DeleteFunc(op.restored, dict.IsReserved)
}

// withoutExpired returns a table without the temporary values that have expired. A restore does not bring those back, so neither
// its counts nor its warnings may include them.
func withoutExpired(table *fsm.Table, now time.Time) *fsm.Table {
	if !table.HasExpired(now) {
		return table
	}
	editor := table.EditSorted()
	for key, item := range table.AnnotatedItems() {
		if current := item.At(now); !current.Equal(item) {
			editor.Set(key, current)
		}
	}
	return editor.Table()
}

// fallbacksToKeep returns the present fallback copies, by name, if a restore replaces all tables. A copy is nobody's work, so it cannot
// have the mistake that the restore repairs. But an older one would misroute mail if its server is down, and it has no history for an undo.
func (p *Plan) fallbacksToKeep() (map[string]*fsm.Table, error) {
	fallbacks := map[string]*fsm.Table{}
	for name, table := range p.state.Each() {
		if !p.dropsOthers || !fallback.IsCopy(name, table.Item) {
			continue
		}
		entries, err := packed.Build(table.Permanent().All()) // The commit consumes the entries that it sends.
		if err != nil {
			return nil, err
		}
		fallbacks[name] = table.Reimported(entries)
	}
	return fallbacks, nil
}

// addRestoredTable adds a table to the plan of a LoadSnapshot. content is nil for a table that is dropped.
//
// The commit does not depend on the counts. Postfix writes to its caches all the time, so such a restore might never be committed.
func (p *Plan) addRestoredTable(name string, content *fsm.Table) {
	table := p.addReplacement(name, fsm.ActionRestore, content)
	changed := changeset.Count(table.changes)
	before := p.Peek(name)
	restored := RestoredTable{
		Table:   name,
		Added:   changed.Added,
		Changed: changed.Changed,
		Removed: changed.Removed,
		Created: table.Creates,
		Dropped: content == nil,

		Uncovered:       changed.Uncovered,
		PreviousVersion: changeset.VersionOf(before),

		Cache:    p.restoresPostfixCache(name, before, content),
		Fallback: fallback.IsCopy(name, before.Item) || fallback.IsCopy(name, content.Item),
	}
	if before != nil {
		restored.PreviousType = before.Type
		restored.PreviousSettings.Settings = before.Settings
	}
	if content != nil {
		restored.Type = content.Type
		restored.Settings.Settings = content.Settings
	}
	p.result.Restored = append(p.result.Restored, restored)
}

// restoreWriteOrder rewrites entries of a cache with their current values in the given order, so
// that they are evicted in that order. A concurrent write of the same key by Postfix may be lost,
// as if it had come just before the restore.
func (n Node) restoreWriteOrder(ctx context.Context, name string, keys [][]byte) error {
	for len(keys) > 0 {
		table, _ := n.FSM().State().Table(name)
		write := &fsm.Write{}
		size := 0
		for len(keys) > 0 && len(write.Ops) < renewBatch && size < commit.ChunkBytes {
			key := keys[0]
			keys = keys[1:]
			item := table.Item(key)
			value := item.Permanent.Value
			if value == nil || item.IsTemporary() { // A write would end the temporary value.
				continue
			}
			write.Ops = append(write.Ops, fsm.Op{Kind: fsm.OpUpdate, Way: fsm.WayRestore, Table: name, Key: key, Value: value})
			size += len(key) + len(value)
		}
		if _, err := n.log().ApplyIf(ctx, fsm.WayUnknown, nil, write); err != nil {
			return err
		}
	}
	return nil
}

func checkEntries(memory *budget.Reservation, table *fsm.Table) error {
	if dict.IsPattern(table.Type) {
		return pattern.CheckEntries(memory, table.Type, table.All())
	}
	for key, value := range table.All() {
		if err := dict.CheckEntry(key, value); err != nil {
			return err
		}
	}
	return nil
}
