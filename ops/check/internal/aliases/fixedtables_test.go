package aliases

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"postraft/fsm"
	"postraft/ops/check/internal/model"
)

// TestFixedTables_EqualsSearchInOrder ensures that the index finds the value of the first table that has a key, and spares the lookups in
// the other tables.
func TestFixedTables_EqualsSearchInOrder(t *testing.T) {
	const (
		tableCount = 30
		keyCount   = 100
		searches   = 1000
	)
	random := rand.New(rand.NewPCG(1, 0))
	newTable := func(value int) *fsm.Table {
		return model.BuiltInTable(fmt.Sprintf("inline:{k%d=%[3]d k%[2]d=%[3]d}", random.IntN(keyCount), random.IntN(keyCount), value))
	}
	list := newFixedTables(newTable(0))
	for value := 1; value < tableCount; value++ {
		list.add(newTable(value))
	}

	for range searches {
		key := fmt.Appendf(nil, "k%d", random.IntN(keyCount))
		want := ""
		for _, table := range list.tables {
			if value, found := table.Get(key); found {
				want = string(value)
				break
			}
		}
		if got, found := list.get(key); string(got) != want || found != (want != "") {
			t.Fatalf("%s: got %q, want %q", key, got, want)
		}
	}
	if list.lookups > searches {
		t.Errorf("%d searches have taken %d lookups", searches, list.lookups)
	}
}
