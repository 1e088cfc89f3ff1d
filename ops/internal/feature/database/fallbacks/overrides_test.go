package fallbacks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/internal/opstest"
)

// TestKeeper_UncommittedOverride ensures that the server does not answer for a key that an uncommitted log entry overrides.
func TestKeeper_UncommittedOverride(t *testing.T) {
	override := dict.Item{}.PutTemporary([]byte("bob@example.com"), time.Unix(4_000_000_000, 0))
	items, err := packed.Build(opstest.Pairs("ann@example.com", string(override.Encode())))
	if err != nil {
		t.Fatal(err)
	}
	parts := []fsm.StagePart{
		{Table: "aliases", Type: dict.TypeHash},
		{Table: "aliases", Type: fsm.TypeItems, Blocks: slices.Collect(items.Blocks())},
	}
	var log []*raft.Log
	for i, body := range []fsm.Body{
		&fsm.Create{Table: "aliases", Type: dict.TypeHash},
		&fsm.StageChunk{ID: fsm.ID{1}, Number: 1, Parts: parts},
		&fsm.StageCommit{ID: fsm.ID{1}},
	} {
		index := uint64(i + 1)
		command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})
		log = append(log, &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: command})
	}
	machine := fsm.New(fsm.Options{})
	machine.Apply(log[0])
	machine.SetUncommittedTail(log[1:])

	keeper := newKeeper(&fakeParts{fsm: func() *fsm.FSM { return machine }})
	for key, want := range map[string]bool{"ann@example.com": true, "zoe@example.com": false} {
		if got := keeper.IsOverridden("aliases", []byte(key)); got != want {
			t.Errorf("%s is overridden: %t", key, got)
		}
	}
}
