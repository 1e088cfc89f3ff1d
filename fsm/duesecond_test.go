package fsm_test

import (
	"bytes"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// applyBody applies a command as the next entry of the log, and returns the table "t" after it.
func applyBody(t *testing.T, machine *fsm.FSM, body fsm.Body) *fsm.Table {
	t.Helper()
	index := machine.State().Index + 1
	id := fsm.WriteID{Session: fsm.ID{1}, Seq: index}
	entry := &fsm.LogEntry{
		Index: index,
		Term:  1,
		Data:  fsm.EncodeCommand(&fsm.Command{ID: id, Body: body}),
	}
	result, ok := machine.Apply(entry).(fsm.Result)
	if !ok || result.Status != fsm.Applied {
		t.Fatalf("%T: %+v, %v", body, result, machine.Err())
	}
	table, _ := machine.State().Table("t")
	return table
}

// machineWithItems returns a state machine whose table "t" has the given items.
func machineWithItems(t *testing.T, typ string, items map[string]dict.Item) *fsm.FSM {
	t.Helper()
	encoded := (&packed.Table{}).Edit()
	for key, item := range items {
		encoded.Put([]byte(key), item.Encode())
	}
	var blocks [][]byte
	for block := range encoded.Table().Blocks() {
		blocks = append(blocks, bytes.Clone(block))
	}

	// The empty parts are the conditions, deletions and writes of a StageEdit.
	empty := fsm.StagePart{Table: "t", Type: dict.TypeHash}
	parts := []fsm.StagePart{{Table: "t", Type: fsm.TypeItems, Blocks: blocks}, empty, empty, empty}
	machine := fsm.New(fsm.Options{})
	applyBody(t, machine, &fsm.Create{Table: "t", Type: fsm.TableType(typ)})
	applyBody(t, machine, &fsm.StageChunk{ID: fsm.ID{1}, Number: 1, Parts: parts})
	applyBody(t, machine, &fsm.StageEdit{ID: fsm.ID{1}})
	return machine
}

// TestExpireItems_DueAtItsSecond ensures that a temporary entry is due, and ends, in the second of its expiry and not before.
func TestExpireItems_DueAtItsSecond(t *testing.T) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run(typ, func(t *testing.T) {
			ban := banned(1, dict.Item{})
			expires := ban.Expires
			laterBan := ban
			laterBan.Expires = expires.Add(time.Second)
			machine := machineWithItems(t, typ, map[string]dict.Item{"192.0.2.1": laterBan, "192.0.2.2": ban})

			table := applyBody(t, machine, &fsm.ExpireItems{Table: "t", Now: expires.Unix() - 1})
			if !matchAddress(t, table, "192.0.2.2").Found || table.HasExpired(expires.Add(-time.Nanosecond)) {
				t.Error("the entry is due before its expiry")
			}
			if !table.HasExpired(expires) {
				t.Error("the entry is not due at its expiry")
			}

			table = applyBody(t, machine, &fsm.ExpireItems{Table: "t", Now: expires.Unix()})
			if matchAddress(t, table, "192.0.2.2").Found {
				t.Error("the entry has not ended at its expiry")
			}
			if !matchAddress(t, table, "192.0.2.1").Found || table.HasExpired(expires) {
				t.Error("the entry that expires a second later is due too")
			}
		})
	}
}
