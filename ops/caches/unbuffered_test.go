package caches_test

import (
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestTable_WriteDeadline ensures that a table which a client creates has the short deadline only if Postfix uses it as a cache, and that
// the same deadline applies before it exists.
func TestTable_WriteDeadline(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		leader := newRelays(t, nil)[0]
		deadlines := map[string]time.Duration{"sasl": dict.CacheWriteDeadline, "aliases": 5 * time.Second, "other": 5 * time.Second}
		for name, want := range deadlines {
			handle := leader.caches.Table(name)
			if got := handle.WriteWithin(); got != want {
				t.Errorf("the missing table %s has the deadline %v, want %v", name, got, want)
			}
			if err := handle.Create(t.Context()); err != nil {
				t.Fatal(err)
			}
			info, _ := leader.node.FSM().State().TableInfo(name)
			if got := info.Settings.WriteWithin(); got != want || info.Settings.IsCache() {
				t.Errorf("the new table %s has the settings %+v, want no limit and the deadline %v", name, info.Settings, want)
			}
		}
	})
}
