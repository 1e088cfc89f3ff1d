package tables

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

const (
	// chunkBytes limits the size of a log entry with staged data. Only a single larger block may
	// exceed it. A follower receives an entry of more than 256 KiB into a growing buffer, and
	// copies it each time the buffer grows.
	chunkBytes = 248 << 10

	// partOverhead is the estimated size of a part without its name and blocks.
	partOverhead = 64

	// abortTimeout limits the attempt to discard a failed stage.
	abortTimeout = 2 * time.Second
)

// A load is staged content for one table.
type load struct {
	name     string
	typ      string
	table    *packed.Table
	settings dict.Settings // used if the table is created or restored
	items    *packed.Table // see fsm.TypeItems; may be nil
}

// loadOf returns the load that restores a version of a table.
func loadOf(name string, table *fsm.Table) load {
	return load{
		name:     name,
		typ:      table.Type,
		table:    table.Table,
		settings: table.Settings,
		items:    stagedItems(table),
	}
}

// hasItems reports whether the load needs nodes that support notes and temporary values.
func (l load) hasItems() bool {
	return l.items != nil
}

// A stagedChange is a change that is too large for one log entry. Its loads are sent in chunks,
// which the state machine keeps aside until a final command applies them atomically.
type stagedChange struct {
	// loads are consumed: each block is released once it is sent, so that a large table is not
	// in memory twice.
	loads  []load
	way    fsm.Way
	pinned map[string]uint64 // see Plan
}

// commitStage sends a staged change and ends it with commit.
func (n Node) commitStage(ctx context.Context, change stagedChange, commit fsm.StageCommit) (fsm.Result, error) {
	if commit.IfVersion != 0 || commit.MustNotExist {
		// The commit has its own condition for this table, which older nodes understand too.
		change.pinned = maps.Clone(change.pinned)
		delete(change.pinned, change.loads[0].name)
	}
	rand.Read(commit.ID[:])
	return n.sendStage(ctx, commit.ID, change, &commit)
}

// sendStage sends the chunks of a staged change and then its final command. If any step fails,
// the tables do not change.
func (n Node) sendStage(ctx context.Context, id fsm.ID, change stagedChange, final fsm.Body) (fsm.Result, error) {
	var result fsm.Result
	hasItems := slices.ContainsFunc(change.loads, load.hasItems)
	err := n.sendChunks(ctx, id, change.loads)
	if hasItems && errors.Is(err, cluster.ErrRefused) {
		err = &Refusal{
			Reason: ErrUpgradeNeeded,
			Text:   fmt.Sprintf("%v; to use notes, temporary entries and single networks, upgrade all relays", err),
		}
	}
	if err == nil {
		result, err = n.applyPinned(ctx, change.way, change.pinned, final)
	}
	if err != nil && !errors.Is(err, dict.ErrUnknownOutcome) {
		n.abortStage(id)
	}
	return result, err
}

// applyPinned applies a command on the condition that the pinned tables are unchanged. It returns
// an error if the command was not applied.
func (n Node) applyPinned(ctx context.Context, way fsm.Way, pinned map[string]uint64, body fsm.Body) (fsm.Result, error) {
	if len(pinned) > 0 {
		body = &fsm.IfUnchanged{Versions: pinned, Then: fsm.Nested{Body: body}}
	}
	result, err := n.Apply(ctx, &fsm.Command{Origin: fsm.Origin{Way: way}, Body: body})
	if err != nil {
		return result, err
	}
	return result, result.Err()
}

// sendChunks sends the loads in log entries of about chunkBytes.
func (n Node) sendChunks(ctx context.Context, id fsm.ID, loads []load) error {
	chunk := &fsm.StageChunk{ID: id, Number: 1}
	size := 0
	flush := func() error {
		_, err := n.applyPinned(ctx, fsm.WayUnknown, nil, chunk)
		chunk = &fsm.StageChunk{ID: id, Number: chunk.Number + 1}
		size = 0
		return err
	}

	add := func(header fsm.StagePart, blocks iter.Seq[[]byte]) error {
		chunk.Parts = append(chunk.Parts, header)
		size += len(header.Table) + partOverhead
		for block := range blocks {
			if size+len(block) > chunkBytes && size > partOverhead {
				if err := flush(); err != nil {
					return err
				}
				// A part without a name continues the previous table.
				chunk.Parts = make([]fsm.StagePart, 1)
			}
			part := &chunk.Parts[len(chunk.Parts)-1]
			part.Blocks = append(part.Blocks, bytes.Clone(block))
			size += len(block)
		}
		return nil
	}

	// The items go first, so that a cluster that does not support them refuses before it has received a large table.
	for i := range loads {
		if !loads[i].hasItems() {
			continue
		}
		blocks := loads[i].items.Drain()
		loads[i].items = nil
		if err := add(fsm.StagePart{Table: loads[i].name, Type: fsm.TypeItems}, blocks); err != nil {
			return err
		}
	}
	for i := range loads {
		load := &loads[i]
		blocks := load.table.Drain()
		load.table = nil
		if err := add(fsm.StagePart{Table: load.name, Type: load.typ, Settings: load.settings}, blocks); err != nil {
			return err
		}
	}
	return flush()
}

// abortStage discards the chunks of a failed stage. If that fails too, the leader discards them
// after Leader.StageTimeout.
func (n Node) abortStage(id fsm.ID) {
	// The context of the change may already have ended.
	ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
	defer cancel()
	n.Apply(ctx, &fsm.Command{Body: &fsm.StageAbort{ID: id}})
}

// refreshBatch is the number of entries that are rewritten in one log entry. Postfix's writes wait
// while a batch is applied, and those to a cache have a short deadline.
const refreshBatch = 1024

// refresh rewrites the imported entries that the table already had, so that they expire as late as
// the new ones. It never changes a value, even if somebody else writes to the table meanwhile, and
// it does nothing unless the table has expire-after.
func (n Node) refresh(ctx context.Context, name string, way fsm.Way, entries *packed.Table) error {
	if n.SettingsOf(name).ExpireAfter == 0 {
		return nil
	}
	cursor := entries.Cursor()
	for {
		batch, err := packed.Build(func(yield func(key, value []byte) bool) {
			for range refreshBatch {
				key, value, ok := cursor.Next()
				if !ok || !yield(key, value) {
					return
				}
			}
		})
		if err == nil {
			err = n.refreshEntries(ctx, name, way, batch)
		}
		if err != nil {
			return fmt.Errorf("%w: the table has all entries, but some may expire too early: %w", dict.ErrUnknownOutcome, err)
		}
		if batch.Len() < refreshBatch {
			return nil
		}
	}
}

// refreshEntries rewrites those of the entries that have aged and still have the imported value.
// It retries until no concurrent write interferes.
func (n Node) refreshEntries(ctx context.Context, name string, way fsm.Way, entries *packed.Table) error {
	for {
		table, exists := n.FSM().State().Table(name)
		if !exists {
			return nil
		}
		aged, err := packed.Build(func(yield func(key, value []byte) bool) {
			for key, value := range entries.All() {
				current := table.Item(key).Permanent.Value
				if current == nil || !bytes.Equal(current, value) || !table.Aged(key) {
					continue
				}
				if !yield(key, value) {
					return
				}
			}
		})
		if err != nil || aged.Len() == 0 {
			return err
		}

		change := stagedChange{loads: differenceLoads(name, table.Type, aged, nil), way: way}
		_, err = n.commitStage(ctx, change, fsm.StageCommit{IfVersion: table.Version})
		if !errors.Is(err, fsm.ErrConflict) {
			return err
		}
	}
}

// build packs entries into a table. It fails if ctx has ended, because entries may then be missing.
func (n Node) build(ctx context.Context, entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := n.pack(entries)
	if refusal := n.Memory.Err(); refusal != nil {
		return nil, refusal
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", dict.ErrBadSource, err)
	}
	return table, nil
}

// packChanges splits changes into the written entries and the removed keys. It iterates over the
// changes twice, and they must be ordered by key. It leaves the changes that have Items to packItems.
func (n Node) packChanges(changes iter.Seq[fsm.Change]) (written, removed *packed.Table, err error) {
	pack := func(removals bool) (*packed.Table, error) {
		return n.pack(func(yield func(key, value []byte) bool) {
			for change := range changes {
				isRemoval := change.New == nil
				if change.Items == nil && isRemoval == removals && !yield(change.Key, change.New) {
					return
				}
			}
		})
	}
	written, err = pack(false)
	if err != nil {
		return nil, nil, err
	}
	removed, err = pack(true)
	if err != nil {
		return nil, nil, err
	}
	return written, removed, nil
}

// packItems returns the new items of the changes that have Items, as fsm.TypeItems needs them, or nil if there are none.
func (n Node) packItems(changes iter.Seq[fsm.Change]) (*packed.Table, error) {
	items, err := n.pack(func(yield func(key, value []byte) bool) {
		for change := range changes {
			if change.Items != nil && !yield(change.Key, change.Items.New.Encode()) {
				return
			}
		}
	})
	if err != nil || items.Len() == 0 {
		return nil, err
	}
	return items, nil
}

// differenceLoads returns the loads that fsm.StageCommit expects with IfVersion: the entries to
// write, and then the keys to remove, if there are any. removed may be nil.
func differenceLoads(name, typ string, written, removed *packed.Table) []load {
	loads := []load{{name: name, typ: typ, table: written}}
	if removed != nil && removed.Len() > 0 {
		loads = append(loads, load{name: name, typ: typ, table: removed})
	}
	return loads
}

// entriesOf returns the entries of a table, or nil if the table is nil.
func entriesOf(table *fsm.Table) *packed.Table {
	if table == nil {
		return nil
	}
	return table.Table
}

// versionOf returns the version of a table, or 0 if the table is nil.
func versionOf(table *fsm.Table) uint64 {
	if table == nil {
		return 0
	}
	return table.Version
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}

// pack builds a table from valid entries in ascending order, subject to the memory budget.
func (n Node) pack(entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := packed.Build(n.Memory.Entries(entries))
	if refusal := n.Memory.Err(); refusal != nil {
		return nil, refusal
	}
	return table, err
}

// stagedItems returns the items of a table that are not plain, as fsm.TypeItems needs them, or nil if there are none. It leaves out
// the temporary values that have expired, which an earlier version or a snapshot may have.
func stagedItems(table *fsm.Table) *packed.Table {
	if !table.HasMetadata() {
		return nil
	}
	now := time.Now()
	// Build cannot fail, because the keys ascend.
	items, _ := packed.Build(func(yield func(key, value []byte) bool) {
		for key, item := range table.AnnotatedItems() {
			if !yield(key, item.At(now).Encode()) {
				return
			}
		}
	})
	return items
}

// withItemsOf returns a table that has no metadata with the items that source has for some keys, except for expired values.
func withItemsOf(table, source *fsm.Table, isWanted func(key []byte) bool) *fsm.Table {
	if !source.HasMetadata() {
		return table
	}
	now := time.Now()
	editor := table.EditItems()
	for key, item := range source.AnnotatedItems() {
		if isWanted(key) {
			editor.Set(key, item.At(now))
		}
	}
	return editor.Table()
}
