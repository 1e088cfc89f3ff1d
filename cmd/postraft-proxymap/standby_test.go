package main

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/fsm/standby"
)

// TestCopyTable_Age ensures that a copy answers up to max_staleness, also if the clock was set back.
func TestCopyTable_Age(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		for age, want := range map[time.Duration]error{time.Hour: nil, time.Hour + 1: errTooOld, -time.Minute: nil, -2 * time.Hour: errTooOld} {
			table := &standbyTable{copy: &standby.Copy{}, maxAge: time.Hour}
			table.copy.Confirmed = time.Now().Add(-age)
			if err := table.check(); !errors.Is(err, want) {
				t.Errorf("at the age %v: got %v, want %v", age, err, want)
			}
		}
	})
}

// TestCopyTable_Unavailable ensures that every way of using a missing table is a temporary failure, and has no result.
func TestCopyTable_Unavailable(t *testing.T) {
	table := &standbyTable{unavailable: errNotInStandby}
	key := []byte("ann")
	expectRetry := func(operation string, found bool, err error) {
		if found || !errors.Is(err, dict.ErrRetry) {
			t.Errorf("%s: got %v, %v", operation, found, err)
		}
	}
	_, found, err := table.Lookup(key)
	expectRetry("lookup", found, err)
	_, found, err = table.LookupQuickly(key, 0)
	expectRetry("quick lookup", found, err)
	_, _, found, err = table.Next(nil)
	expectRetry("listing", found, err)
	found, err = table.Delete(t.Context(), key)
	expectRetry("deletion", found, err)
	found, err = table.DeleteIf(t.Context(), key, nil)
	expectRetry("conditional deletion", found, err)
}

// TestStandbyTables_IsOverridden ensures that only a temporary value keeps a lookup from the server, which has newer data than the copy.
// An overdue ban does neither that, nor does it answer.
func TestStandbyTables_IsOverridden(t *testing.T) {
	synced := dict.PlainItem([]byte("old@example.com"))
	expires := time.Unix(4_000_000_000, 0)
	items := map[string]dict.Item{
		"permanent": synced,
		"noted":     synced.WithNote("a note"),
		"temporary": dict.Item{}.PutTemporary([]byte("new@example.com"), expires),
		"overdue":   synced.PutTemporary([]byte("REJECT"), time.Unix(100, 0)),
		"covered":   synced.PutTemporary([]byte("new@example.com"), expires),
	}
	encoded, err := packed.Build(func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(items)) {
			if !yield([]byte(key), items[key].Encode()) {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	parts := []fsm.StagePart{
		{Table: "aliases", Type: dict.TypeHash},
		{Table: "aliases", Type: fsm.TypeItems, Blocks: slices.Collect(encoded.Blocks())},
	}
	machine := fsm.New(fsm.Options{})
	for i, body := range []fsm.Body{&fsm.StageChunk{ID: fsm.ID{1}, Number: 1, Parts: parts}, &fsm.StageCommit{ID: fsm.ID{1}}} {
		index := uint64(i + 1)
		command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})
		machine.Apply(&fsm.LogEntry{Index: index, Term: 1, Data: command})
	}

	tables := &standbyTables{copy: &standby.Copy{State: machine.State()}}
	for key, want := range map[string]bool{"absent": false, "permanent": false, "noted": false, "temporary": true, "covered": true} {
		if got := tables.IsOverridden("aliases", []byte(key)); got != want {
			t.Errorf("%s: got %v, want %v", key, got, want)
		}
	}
	value, _, err := tables.Table("aliases").Lookup([]byte("overdue"))
	if string(value) != "old@example.com" || err != nil || tables.IsOverridden("aliases", []byte("overdue")) {
		t.Errorf("an overdue ban is in effect; the lookup gets %q, %v", value, err)
	}
	key := []byte("temporary")
	if tables.IsOverridden("missing", key) || unavailableTables(errNotInStandby).IsOverridden("aliases", key) {
		t.Error("a table that the standby lacks overrides its server")
	}
}

// TestStandbyTables_State ensures that a fallback copy stands in for its server only as long as its raft table may answer.
func TestStandbyTables_State(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		machine := fsm.New(fsm.Options{})
		for i, body := range []fsm.Body{
			&fsm.Create{Table: "plain", Type: dict.TypeHash},
			&fsm.Create{Table: "strict", Type: dict.TypeHash},
			&fsm.Set{Table: "strict", Change: dict.Settings{MaxStaleness: time.Hour}.Change()},
		} {
			index := uint64(i + 1)
			command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})
			machine.Apply(&fsm.LogEntry{Index: index, Term: 1, Data: command})
		}
		tables := &standbyTables{copy: &standby.Copy{State: machine.State()}}
		tables.copy.MaxStaleness = dict.Day

		for _, test := range []struct {
			table string
			age   time.Duration
			want  error
		}{
			{table: "plain", age: dict.Day},
			{table: "plain", age: dict.Day + 1, want: errTooOld},
			{table: "strict", age: time.Hour},
			{table: "strict", age: time.Hour + 1, want: errTooOld},
			{table: "missing", want: errNotInStandby},
		} {
			tables.copy.Confirmed = time.Now().Add(-test.age)
			if _, err := tables.State(test.table); !errors.Is(err, test.want) {
				t.Errorf("%s at the age %v: got %v, want %v", test.table, test.age, err, test.want)
			}
		}
	})
}
