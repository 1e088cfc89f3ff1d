package fsm_test

import (
	"errors"
	"io"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/standby"
)

// A discardSink is an fsm.SnapshotSink that keeps nothing.
type discardSink struct{ io.Writer }

func (discardSink) ID() string    { return "test" }
func (discardSink) Close() error  { return nil }
func (discardSink) Cancel() error { return nil }

// TestFSM_Corruption ensures that each way to save the tables notices a flipped bit, and that the state machine learns of it.
func TestFSM_Corruption(t *testing.T) {
	dataDir := t.TempDir()
	for name, save := range map[string]func(*fsm.FSM) error{
		"backup": func(f *fsm.FSM) error { return fsm.WriteSnapshot(io.Discard, f.State(), fsm.SnapshotHeader{}) },
		"raft": func(f *fsm.FSM) error {
			snapshot, err := f.Snapshot()
			if err != nil {
				return err
			}
			return snapshot.Persist(discardSink{Writer: io.Discard})
		},
		"standby": func(f *fsm.FSM) error {
			saved := standby.Copy{State: standby.Select(f.State(), func(string) bool { return true })}
			return saved.Save(dataDir)
		},
	} {
		f := fsm.New(fsm.Options{})
		for i, body := range []fsm.Body{
			&fsm.Create{Table: "t", Type: dict.TypeHash},
			&fsm.Write{Ops: []fsm.Op{{Kind: fsm.OpUpdate, Table: "t", Key: []byte("key"), Value: []byte("value")}}},
		} {
			index := uint64(i + 1)
			f.Apply(&fsm.LogEntry{Index: index, Data: fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})})
		}
		if err := save(f); err != nil || f.Corruption() != nil {
			t.Fatalf("%s of intact tables: %v, %v", name, err, f.Corruption())
		}

		value, _, _ := f.State().Lookup("t", []byte("key"))
		value[0] ^= 1 // The value shares the memory of the table.
		if err := save(f); !errors.Is(err, fsm.ErrCorruptMemory) || !errors.Is(f.Corruption(), fsm.ErrCorruptMemory) {
			t.Errorf("%s: got %v, and the state machine reports %v", name, err, f.Corruption())
		}
	}
	if _, err := standby.Load(dataDir); err != nil {
		t.Errorf("the previous standby copy is lost: %v", err)
	}
}
