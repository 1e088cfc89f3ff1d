package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/packed"
)

func emptyTable() *fsm.Table { return fsm.DraftTable(&packed.Table{}, dict.TypeHash, dict.Settings{}) }

// receive returns a replica after a step.
func receive(t *testing.T, copied *fsm.Table, step Step, now time.Time) *fsm.Table {
	t.Helper()
	temporary, err := TemporaryChanges(step, copied, now)
	if err != nil {
		t.Fatal(err)
	}
	editor := copied.EditItems()
	for change := range Changes(step, copied, temporary) {
		editor.Set(change.Key, change.NewItem())
	}
	return editor.Table()
}

// TestStepper_KeepsCopyEqual ensures that a replica gets exactly the visible keys, and the whole table only once, also across
// interruptions.
func TestStepper_KeepsCopyEqual(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := clustertest.New(t, 1).Leader().Node
		if _, err := node.Apply(t.Context(), &fsm.Command{Body: &fsm.Create{Table: "t", Type: dict.TypeHash}}); err != nil {
			t.Fatal(err)
		}
		isVisible := func(key []byte) bool { return key[0] < '5' }
		original := Original{Node: node, Table: "t", Owner: func() func([]byte) bool { return isVisible }}
		stepper := NewStepper(original, LayeredCopy, "", 0)
		random := rand.New(rand.NewPCG(76, 1))
		copied := emptyTable()
		want := map[string]string{}
		var lastIndex uint64
		for round := range 100 {
			write := fsm.Op{Table: "t", Key: fmt.Append(nil, random.IntN(10)), Value: fmt.Append(nil, round)}
			if random.IntN(3) == 0 {
				write.Kind = fsm.OpDelete
				delete(want, string(write.Key))
			} else if isVisible(write.Key) {
				want[string(write.Key)] = string(write.Value)
			}
			if _, err := node.Write(t.Context(), write); err != nil {
				t.Fatal(err)
			}
			if round%10 == 9 {
				stepper = NewStepper(original, LayeredCopy, CopySignature(copied), lastIndex)
			}
			step, err := stepper.Next(nil)
			if err != nil || step.Whole != (round == 0) {
				t.Fatalf("round %d: %+v, %v", round, step, err)
			}
			lastIndex = step.Index
			copied = receive(t, copied, step, step.Time)
			got := map[string]string{}
			for key, value := range copied.All() {
				got[string(key)] = string(value)
			}
			if !maps.Equal(got, want) {
				t.Fatalf("round %d: the copy is %v, want %v", round, got, want)
			}
		}
	})
}

// TestTemporaryChanges ensures that copied values follow the original on the local clock, and leave local ones alone.
func TestTemporaryChanges(t *testing.T) {
	now := time.Unix(1000, 0)
	ban := dict.Item{}.PutTemporary([]byte("no"), now.Add(time.Hour))
	local, remote := []byte("local"), []byte("remote")
	editor := emptyTable().EditItems()
	editor.Set(local, ban)
	sent := (&packed.Table{}).Edit()
	sent.Put(local, ban.Encode())
	sent.Put(remote, ban.Encode())

	copied := receive(t, editor.Table(), Step{Temporary: sent.Table(), ClockOffset: time.Minute}, now)
	if !copied.Item(local).Equal(ban) || !copied.Item(remote).Expires.Equal(ban.Expires.Add(time.Minute)) {
		t.Errorf("got %+v and %+v", copied.Item(local), copied.Item(remote))
	}
	copied = receive(t, copied, Step{Temporary: &packed.Table{}}, now)
	if !copied.Item(local).Equal(ban) || copied.Len() != 1 {
		t.Errorf("after the original has lifted both, the copy has %d entries", copied.Len())
	}
}
