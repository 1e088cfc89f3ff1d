package standby_test

import (
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// TestCopy_Supplement ensures that an older state adds what a copy omits, but no tokens, no cache of Postfix, and no dropped table.
func TestCopy_Supplement(t *testing.T) {
	older := map[string]*table.Table{}
	for name, settings := range map[string]dict.Settings{
		"virtual":       {},
		"dropped":       {},
		"blocked":       {ExpireAfter: time.Hour},
		"elsewhere":     {ExpireAfter: time.Hour},
		"postmap":       {WriteDeadline: dict.CacheWriteDeadline},
		"verify":        {WriteDeadline: dict.CacheWriteDeadline, MaxEntries: 1000},
		dict.TokenTable: {},
	} {
		older[name] = table.New(&packed.Table{}, dict.TypeHash, 1, settings)
	}
	got := newCopy().Supplement(state.New(3, 2, older))

	if !slices.Equal(got.Added, []string{"elsewhere", "postmap"}) || !slices.Equal(got.Vanished, []string{"dropped"}) {
		t.Errorf("added %q, vanished %q", got.Added, got.Vanished)
	}
	if tables := got.State.Tables(); len(tables) != 4 || got.State.Index != 7 {
		t.Errorf("index %d, tables %+v", got.State.Index, tables)
	}
	for _, name := range []string{"virtual", "blocked"} {
		if _, found, _ := got.State.Lookup(name, []byte("key")); !found {
			t.Errorf("table %s does not come from the copy", name)
		}
	}
}
