package fallbacks_test

import (
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/opstest"
)

// TestKeeper_UncommittedOverride ensures that the server does not answer for a key that is overridden after any entry of the tail, and
// that it answers again once the tail is committed.
func TestKeeper_UncommittedOverride(t *testing.T) {
	override := dict.Item{}.PutTemporary([]byte("bob@example.com"), time.Unix(4_000_000_000, 0))
	overdueBan := dict.Item{}.PutTemporary([]byte("REJECT"), time.Unix(100, 0))
	importItem := func(key string, item dict.Item) []fsm.Body {
		items, err := packed.Build(opstest.Pairs(key, string(item.Encode())))
		if err != nil {
			t.Fatal(err)
		}
		parts := []fsm.StagePart{
			{Table: "aliases", Type: dict.TypeHash},
			{Table: "aliases", Type: fsm.TypeItems, Blocks: slices.Collect(items.Blocks())},
		}
		return []fsm.Body{&fsm.StageChunk{ID: fsm.ID{1}, Number: 1, Parts: parts}, &fsm.StageCommit{ID: fsm.ID{1}}}
	}
	write := func(kind fsm.OpKind, way fsm.Way, key string) []fsm.Body {
		op := fsm.Op{Kind: kind, Way: way, Table: "aliases", Key: []byte(key), Value: []byte("bob@example.com")}
		return []fsm.Body{&fsm.Write{Ops: []fsm.Op{op}}}
	}
	committed := importItem("overdue", overdueBan)
	var log []*fsm.LogEntry
	for i, body := range slices.Concat(
		committed,
		importItem("deleted", override),
		write(fsm.OpDelete, fsm.WayCommand, "deleted"),
		importItem("replaced", override),
		importItem("replaced", dict.Item{}),
		importItem("temporary", override),
		write(fsm.OpUpdate, fsm.WayCommand, "forced"),
		write(fsm.OpUpdate, fsm.WayServer, "synced"),
	) {
		index := uint64(i + 1)
		command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})
		log = append(log, &fsm.LogEntry{Index: index, Term: 1, Data: command})
	}
	machine := fsm.New(fsm.Options{})
	keeper := newKeeper(&fakeParts{fsm: func() *fsm.FSM { return machine }})
	wantOverridden := func(want ...string) {
		t.Helper()
		for _, key := range []string{"absent", "overdue", "deleted", "replaced", "temporary", "forced", "synced"} {
			if got := keeper.IsOverridden("aliases", []byte(key)); got != slices.Contains(want, key) {
				t.Errorf("%s is overridden: %t", key, got)
			}
		}
	}

	machine.ApplyBatch(log[:len(committed)])
	wantOverridden()
	machine.SetUncommittedTail(log[len(committed):])
	wantOverridden("deleted", "replaced", "temporary", "forced")
	machine.ApplyBatch(log)
	wantOverridden("temporary", "forced")
}
