package tables

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// maxEdits limits the entries of one step, because all other writes wait while the state machine applies it.
const maxEdits = 100_000

var errTooManyEdits = fmt.Errorf("%w: at most %d entries can change in one step; import the tables instead",
	dict.ErrBadSource, maxEdits)

// An Edit is the change of one entry.
type Edit struct {
	Table string
	Key   []byte // folded
	Value []byte // nil deletes the entry, if there is one
	If    fsm.Condition
}

// Edit changes entries of hash tables in one step, and returns the index of that step. If a condition does not hold, nothing is
// changed, and the error is an ErrChanged that names the entry.
func (n Node) Edit(ctx context.Context, edits []Edit) (index uint64, err error) {
	loads, err := editLoads(edits)
	if err != nil {
		return 0, err
	}
	var commit fsm.StageEdit
	var r fsm.Result
	rand.Read(commit.ID[:])
	if err = n.sendChunks(ctx, commit.ID, loads); err == nil {
		r, err = n.Apply(ctx, &fsm.Command{Origin: fsm.Origin{Way: fsm.WayCommand}, Body: &commit})
	}
	switch err = cmp.Or(err, r.Err()); {
	case err == nil, errors.Is(err, dict.ErrUnknownOutcome):
		return r.Index, err
	case errors.Is(err, fsm.ErrConflict):
		err = fmt.Errorf("%s: %w", r.Text, ErrChanged)
	case errors.Is(err, cluster.ErrRefused): // a leader of version 1.0 only says that it cannot read the command
		err = fmt.Errorf("%w; to change several entries in one step, upgrade all relays: postraft members shows their versions", err)
	}
	n.abort(commit.ID)
	return 0, err
}

// editLoads checks edits, and returns the stage that fsm.StageEdit wants.
func editLoads(edits []Edit) (loads []load, err error) {
	if len(edits) > maxEdits {
		return nil, errTooManyEdits
	}
	byTable := map[string][]Edit{}
	for _, e := range edits {
		if err := cmp.Or(dict.CheckTableName(e.Table), dict.CheckEntry(e.Key, e.Value)); err != nil {
			return nil, fmt.Errorf("table %s, key %.200q: %w", e.Table, e.Key, err)
		}
		byTable[e.Table] = append(byTable[e.Table], e)
	}
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		list := byTable[table]
		slices.SortFunc(list, func(a, b Edit) int { return bytes.Compare(a.Key, b.Key) })
		for i, e := range list[1:] {
			if bytes.Equal(e.Key, list[i].Key) {
				return nil, fmt.Errorf("table %s, key %q: %w: one step can change an entry only once", table, e.Key, dict.ErrBadSource)
			}
		}
		loads = append(loads,
			editLoad(list, func(e Edit) ([]byte, bool) { return []byte(e.If), e.If != "" }),
			editLoad(list, func(e Edit) ([]byte, bool) { return nil, e.Value == nil }),
			editLoad(list, func(e Edit) ([]byte, bool) { return e.Value, e.Value != nil }))
	}
	return loads, nil
}

// editLoad packs the keys that pick chooses from the sorted edits of one table.
func editLoad(edits []Edit, pick func(Edit) (value []byte, chosen bool)) load {
	t, _ := packed.Build(func(yield func(key, value []byte) bool) { // it cannot fail: the keys ascend
		for _, e := range edits {
			if value, chosen := pick(e); chosen && !yield(e.Key, value) {
				return
			}
		}
	})
	return load{name: edits[0].Table, typ: dict.TypeHash, table: t}
}
