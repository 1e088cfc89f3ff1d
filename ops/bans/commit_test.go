package bans

import (
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// TestCommit_Repeated ensures that a ban with an unknown outcome is made if it is missing, but not after an operator has ended it.
func TestCommit_Repeated(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	session := service.New(service.Config{Node: node.Node, Sources: sourcesync.New(sourcesync.Config{})}).Session(auth.Operator())
	client := []byte("192.0.2.7")
	for _, table := range []string{dict.TypeHash, dict.TypeCIDR} {
		opstest.Alter(t, node, &fsm.Create{Table: table, Type: fsm.TableType(table)})
		isBannedAfter := func(terms Terms) bool {
			t.Helper()
			change := Change{Table: table, Key: client, Jail: tables.Jail{Name: "sasl", Host: "mx1"}, Terms: &terms, MayBeRepeated: true}
			if _, err := Commit(t.Context(), session, change); err != nil {
				t.Fatal(err)
			}
			return node.Item(table, client).IsTemporary()
		}

		first := Terms{Value: "REJECT", Start: time.Now().Add(-time.Minute), Duration: time.Hour}
		if !isBannedAfter(first) {
			t.Errorf("%s: a ban that was never committed is lost", table)
		}
		opstest.Execute(t, node, &tables.WriteEntry{Table: table, Key: client})
		if isBannedAfter(first) {
			t.Errorf("%s: the freed client is banned again", table)
		}
		if !isBannedAfter(Terms{Value: "REJECT", Start: time.Now(), Duration: time.Hour}) {
			t.Errorf("%s: the ban for a new offence is lost", table)
		}
	}
}
