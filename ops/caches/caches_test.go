package caches_test

// These tests run on the simulated clock, so time.Sleep takes no real time.

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestCaches_Shared ensures that results reach the other relays within two seconds, in few commits and in a table with limits.
func TestCaches_Shared(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		before := relays[2].node.FSM().State().Index
		relays[1].write("address", inProgress)
		for i := range 3000 {
			relays[1].write(fmt.Sprint(i), "passed")
		}
		time.Sleep(2 * time.Second)

		relays[1].wantLookup("address", inProgress)
		relays[2].wantLookup("address", "")
		state := relays[2].node.FSM().State()
		info, _ := state.TableInfo(table)
		if info.Entries != 3000 || info.Settings.MaxEntries == 0 || info.Settings.ExpireAfter == 0 {
			t.Errorf("got the table %+v", info)
		}
		if commits := state.Index - before; commits > 10 {
			t.Errorf("the writes took %d commits", commits)
		}
	})
}

// TestCaches_Partition ensures that a relay without a leader keeps answering and learning, in spite of the node's max_staleness.
// Afterwards it shares its results, but does not overwrite those of other relays.
func TestCaches_Partition(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, func(config *cluster.Config) { config.MaxStaleness = 5 * time.Second })
		leader, isolated := relays[0], relays[1]
		isolated.write("earlier", "shared")
		awaitAgreement(t, relays)

		isolated.network.disconnect()
		time.Sleep(20 * time.Second)
		isolated.write("new", "ours")
		isolated.write("contested", "ours")
		leader.write("contested", "theirs")
		time.Sleep(30 * time.Second)
		isolated.wantLookup("earlier", "shared")
		isolated.wantLookup("contested", "ours")
		if warnings := isolated.caches.Warnings(); len(warnings) > 0 {
			t.Errorf("without a leader, got the warnings %v", warnings)
		}

		isolated.network.reconnect()
		awaitAgreement(t, relays)
		leader.wantLookup("new", "ours")
		isolated.wantLookup("contested", "theirs")
	})
}

// TestCaches_CatchesUpFirst ensures that a write from the last moment of a partition does not overwrite another relay's either.
func TestCaches_CatchesUpFirst(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		leader, isolated := relays[0], relays[1]
		isolated.write("other", "value")
		awaitAgreement(t, relays)

		isolated.network.disconnect()
		leader.write("key", "theirs")
		time.Sleep(10 * time.Second)
		isolated.write("key", "ours")
		isolated.network.reconnect()
		awaitAgreement(t, relays)
		leader.wantLookup("key", "theirs")
	})
}

// TestCaches_ConditionalDeletion ensures that a daemon does not delete a value that its relay has not received yet.
func TestCaches_ConditionalDeletion(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		leader, follower := relays[0], relays[1]
		follower.write("key", "expired")
		time.Sleep(2 * time.Second)

		follower.network.cannotReceive.Store(true)
		leader.mustOperate(&tables.WriteEntry{Table: table, Key: []byte("key"), Value: []byte("renewed")})
		follower.write("key", "")
		time.Sleep(time.Second)
		leader.wantLookup("key", "renewed")
	})
}

// TestCaches_UnknownOutcome ensures that a write which was committed unnoticed does not displace the daemon's next one.
func TestCaches_UnknownOutcome(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		leader, follower := relays[0], relays[1]
		follower.write("key", "first")
		time.Sleep(2 * time.Second)

		follower.network.cannotReceive.Store(true)
		follower.write("key", "second")
		time.Sleep(5 * time.Second)
		leader.wantLookup("key", "second")
		follower.write("key", "third")

		follower.network.reconnect()
		awaitAgreement(t, relays)
		leader.wantLookup("key", "third")
	})
}

// TestCaches_TableMaxStaleness ensures that a limit which is set on the cache itself still applies.
func TestCaches_TableMaxStaleness(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := newRelays(t, nil)[1]
		create := &fsm.Create{Table: table, Type: dict.TypeHash, Settings: dict.Settings{MaxStaleness: 5 * time.Second}}
		r.mustOperate(&tables.AlterTable{Command: create})
		r.wantLookup("key", "")

		r.network.disconnect()
		time.Sleep(6 * time.Second)
		if _, _, err := r.caches.Buffer().Lookup(table, []byte("key")); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("got %v, want a temporary error", err)
		}
	})
}

// TestCaches_Cleared ensures that each way of replacing a table clears the buffer of another relay, and that other changes do not.
func TestCaches_Cleared(t *testing.T) {
	importOf := func(keysAndValues ...string) tables.Operation {
		options := tables.ImportOptions{Type: dict.TypeHash, Way: fsm.WayImport, Force: true}
		return &tables.ImportTable{Table: table, Options: options, Entries: opstest.Pairs(keysAndValues...)}
	}
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		relays[1].write("address", inProgress)
		awaitAgreement(t, relays)
		created := relays[0].node.FSM().State().Index

		for _, step := range []struct {
			name      string
			operation tables.Operation
			want      string
		}{
			{name: "import of nothing", operation: importOf()},
			{name: "import", operation: importOf("a", "1")},
			{name: "same import again", operation: importOf("a", "1")},
			{name: "put", operation: &tables.WriteEntry{Table: table, Key: []byte("b"), Value: []byte("1")}, want: inProgress},
			{name: "restore", operation: &tables.RestoreTable{Table: table, Index: created}},
			{name: "drop", operation: &tables.AlterTable{Command: &fsm.Drop{Table: table}}},
		} {
			relays[1].write("address", inProgress)
			time.Sleep(time.Second)
			relays[0].mustOperate(step.operation)
			time.Sleep(time.Second)
			if got := relays[1].lookup("address"); got != step.want {
				t.Errorf("%s: got %q, want %q", step.name, got, step.want)
			}
		}
	})
}

// TestCaches_OperatorDeletes ensures that an operator can delete a key that only the buffer has.
func TestCaches_OperatorDeletes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		relays[1].write("address", inProgress)
		awaitAgreement(t, relays)
		relays[1].mustOperate(&tables.WriteEntry{Table: table, Key: []byte("address")})
		relays[1].wantLookup("address", "")
	})
}

// TestCaches_FullTables ensures that an update which does not fit stays local and is reported, until a deletion has made room.
func TestCaches_FullTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, func(config *cluster.Config) { config.MaxTableBytes = 100_000 })
		r := relays[1]
		large := strings.Repeat("x", 60_000)
		r.write("first", large)
		awaitAgreement(t, relays)

		r.write("second", large)
		time.Sleep(15 * time.Second)
		r.wantLookup("second", large)
		relays[0].wantLookup("second", "")
		if warnings := r.caches.Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0].Advice, "max_table_bytes") {
			t.Errorf("got the warnings %v", warnings)
		}

		r.write("first", "")
		time.Sleep(2 * time.Second)
		relays[0].wantLookup("second", large)
		if warnings := r.caches.Warnings(); len(warnings) > 0 {
			t.Errorf("the warnings %v have stayed", warnings)
		}
	})
}

// TestCaches_Stop ensures that a stopping agent sends the rest of its buffer, but gives up within a second if it cannot.
func TestCaches_Stop(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		relays[1].write("key", "value")
		relays[1].stop()
		relays[0].wantLookup("key", "value")

		relays[2].network.disconnect()
		relays[2].write("key", "lost")
		began := time.Now()
		relays[2].stop()
		if took := time.Since(began); took >= time.Second {
			t.Errorf("the stop took %v", took)
		}
	})
}
