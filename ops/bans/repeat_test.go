package bans_test

import (
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/bans"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestChange_WasLifted ensures that a ban counts as lifted only if that very ban was in effect and has been ended.
func TestChange_WasLifted(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		start := time.Now().Truncate(time.Second)
		ban := func(jail string, duration time.Duration) bans.Change {
			terms := &bans.Terms{Value: "REJECT", Start: start, Duration: duration}
			return bans.Change{Table: "t", Key: []byte("192.0.2.1"), Jail: tables.Jail{Name: jail, Host: "mx"}, Terms: terms}
		}
		wasLifted := func(change bans.Change) bool {
			history, err := node.History(change.Table, change.Key)
			if err != nil {
				t.Fatal(err)
			}
			return change.WasLifted(history.Events, node.Now())
		}
		own, other := ban("sasl", time.Hour), ban("other", time.Hour)
		opstest.Execute(t, node, own.Operation(node.Now()))
		opstest.Execute(t, node, other.Operation(node.Now()))
		if wasLifted(own) {
			t.Error("a ban that is in effect counts as lifted")
		}

		time.Sleep(3 * time.Second)
		unban := own
		unban.Terms = nil
		opstest.Execute(t, node, unban.Operation(node.Now()))
		if !wasLifted(own) || !wasLifted(ban("sasl", time.Hour+2*time.Second)) {
			t.Error("the ban is not recognized, or not if the clocks differ a little")
		}
		if wasLifted(other) || wasLifted(ban("sasl", time.Hour+3*time.Second)) {
			t.Error("the ban of another jail, or a longer one, counts as lifted")
		}
	})
}
