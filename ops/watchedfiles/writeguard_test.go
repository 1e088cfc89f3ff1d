package watchedfiles

import (
	"errors"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestWriteGuard ensures that postmap(1) can change no permanent value of a watched table, but can lift a ban, and can change other tables.
func TestWriteGuard(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		opstest.Import(t, node, "watched", opstest.Pairs("ann", "1"))
		opstest.Import(t, node, "other", opstest.Pairs("ann", "1"))
		ban := tables.Details{Expires: time.Now().Add(time.Hour)}
		opstest.Execute(t, node, &tables.WriteEntry{Table: "watched", Key: []byte("banned"), Value: []byte("REJECT"), Details: ban})
		files := []cluster.WatchedFile{{Node: "mx2", Table: "watched", Path: "/etc/postfix/virtual"}}
		guard := WriteGuard{Machine: node.FSM(), Files: func() []cluster.WatchedFile { return files }}

		for name, err := range map[string]error{
			"update": guard.CheckUpdate("watched"),
			"delete": guard.CheckDelete("watched", []byte("ann")),
		} {
			if !errors.Is(err, dict.ErrReadOnly) || !strings.Contains(err.Error(), "/etc/postfix/virtual on mx2") {
				t.Errorf("%s: got %v, want a refusal that names the file and its host", name, err)
			}
		}
		for name, err := range map[string]error{
			"lift a ban":              guard.CheckDelete("watched", []byte("banned")),
			"delete a missing key":    guard.CheckDelete("watched", []byte("bob")),
			"update another table":    guard.CheckUpdate("other"),
			"delete in another table": guard.CheckDelete("other", []byte("ann")),
		} {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
