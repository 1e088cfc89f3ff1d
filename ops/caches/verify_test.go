package caches_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/service"
	"postraft/ops/tables"
)

func createTable(name string, settings dict.Settings) tables.Operation {
	return &tables.AlterTable{Command: &fsm.Create{Table: name, Type: dict.TypeHash, Settings: settings}}
}

func putKey(table, key string) tables.Operation {
	return &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte("value")}
}

func deleteKey(table, key string) tables.Operation {
	return &tables.WriteEntry{Table: table, Key: []byte(key)}
}

// TestCaches_OutdatedProbes ensures that a relay which was cut off forgets its rejections, and shares "valid" only if it has missed no
// change that a probe depends on.
func TestCaches_OutdatedProbes(t *testing.T) {
	for name, test := range map[string]struct {
		missed tables.Operation
		want   string
	}{
		"deleted alias":          {missed: deleteKey("aliases", "old")},
		"table with a limit":     {missed: putKey("limited", "new")},
		"dropped table":          {missed: &tables.AlterTable{Command: &fsm.Drop{Table: "older"}}},
		"write to this cache":    {missed: putKey(table, "other"), want: valid},
		"write to another cache": {missed: putKey("clients", "other"), want: valid},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				relays := newRelays(t, nil)
				leader, isolated := relays[0], relays[1]
				for _, name := range []string{table, "older", "aliases"} {
					isolated.mustOperate(createTable(name, dict.Settings{}))
				}
				isolated.mustOperate(createTable("limited", dict.Settings{MaxEntries: 10}))
				isolated.mustOperate(createTable("clients", dict.Settings{MaxEntries: 10, WriteDeadline: dict.CacheWriteDeadline}))
				isolated.mustOperate(putKey("aliases", "old"))

				isolated.network.disconnect()
				leader.mustOperate(test.missed)
				isolated.write("early", rejected) // The relay does not know yet that it is stale.
				time.Sleep(10 * time.Second)
				isolated.write("new", rejected)
				isolated.write("old", valid)
				time.Sleep(10 * time.Second)
				isolated.wantLookup("new", rejected)
				isolated.wantLookup("old", valid)

				isolated.network.reconnect()
				awaitAgreement(t, relays)
				for _, r := range relays {
					r.wantLookup("early", "")
					r.wantLookup("new", "")
					r.wantLookup("old", test.want)
				}
			})
		})
	}
}

// TestCaches_DeleteRejection ensures that a deletion on any node finds a rejection, and only once.
func TestCaches_DeleteRejection(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		for _, r := range relays {
			relays[1].write("Address", rejected)
			relays[2].write("address", inProgress)
			awaitAgreement(t, relays)
			for _, wantFound := range []bool{true, false} {
				result := r.mustOperate(deleteKey(table, "address"))
				if result.Found != wantFound || result.Changed != wantFound || len(result.Warnings) > 0 {
					t.Errorf("%s: found %v, changed %v, want %v; warnings: %v", r.node.Name(), result.Found, result.Changed, wantFound, result.Warnings)
				}
			}
			relays[1].wantLookup("Address", "")
			relays[2].wantLookup("address", "")
		}
	})
}

// TestCaches_DeleteDryRun ensures that a dry run on any node shows a rejection once, however many relays have it, and leaves it in place.
func TestCaches_DeleteDryRun(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		for _, rejecting := range relays {
			rejecting.write("Address", rejected)
			awaitAgreement(t, relays)
			for _, r := range relays {
				result, err := r.operateWith(deleteKey(table, "address"), service.WriteOptions{DryRun: true})
				if err != nil || !result.Found || !result.Changed {
					t.Fatalf("%s: found %v, changed %v, error %v", r.node.Name(), result.Found, result.Changed, err)
				}
				entries := result.Review.Preview.Entries
				if len(entries) != 1 || entries[0].Key != "Address" || *entries[0].Old != rejected {
					t.Errorf("%s: the preview has %+v", r.node.Name(), entries)
				}
				rejecting.wantLookup("Address", rejected)
			}
		}
	})
}

// TestCaches_DeleteUnanswered ensures that a deletion in a cache names an unreachable relay. A deletion in another table does not depend
// on the relays, even if its entries expire.
func TestCaches_DeleteUnanswered(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		for _, name := range []string{table, "aliases"} {
			relays[0].mustOperate(createTable(name, dict.Settings{ExpireAfter: time.Hour}))
		}
		relays[2].network.disconnect()

		warnings := relays[0].mustOperate(deleteKey(table, "address")).Warnings
		if len(warnings) != 1 || !slices.Equal(warnings[0].Nodes, []string{relays[2].node.Name()}) {
			t.Errorf("the cache has the warnings %v", warnings)
		}
		if warnings := relays[0].mustOperate(deleteKey("aliases", "address")).Warnings; len(warnings) > 0 {
			t.Errorf("the aliases have the warnings %v", warnings)
		}
	})
}

// TestCaches_ForgetAfterDeadline ensures that "postmap -d" reaches the other relays even if its commit has used up its deadline.
func TestCaches_ForgetAfterDeadline(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := newRelays(t, nil)
		relays[1].write("address", rejected)
		awaitAgreement(t, relays)
		relays[1].wantLookup("address", rejected)

		expired, cancel := context.WithCancel(t.Context())
		cancel()
		relays[2].caches.ForgetElsewhere(expired, table, []byte("address"))
		time.Sleep(time.Second)
		relays[1].wantLookup("address", "")
	})
}
