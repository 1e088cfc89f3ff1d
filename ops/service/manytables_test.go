package service

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
)

// TestTable_ManyTables ensures that reading one table does no work for the others, which would make an export of all quadratic.
func TestTable_ManyTables(t *testing.T) {
	const count = 100
	node := opstest.NewNode(t, nil)
	for i := range count {
		opstest.Alter(t, node, &fsm.Create{Table: fmt.Sprint("t", i), Type: dict.TypeHash})
	}
	session := New(Config{Node: node.Node, Sources: noSources{}}).Session(auth.Operator())
	allocations := testing.AllocsPerRun(1000, func() {
		session.Staleness()
		if _, err := session.Table("t0"); err != nil {
			t.Fatal(err)
		}
	})
	if allocations >= count {
		t.Errorf("%v allocations to read one of %d tables", allocations, count)
	}
}
