package mirror

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestMirror_OverdueBan ensures that a ban leaves the file although no leader removes it from the table, and that a forward stays.
func TestMirror_OverdueBan(t *testing.T) {
	node := opstest.NewNode(t, func(cfg *cluster.Config) { cfg.Lead = nil })
	m := newTextMirror(t, NodeSource{Node: node})
	start(t, m)
	for key, value := range map[string]string{"192.0.2.7": "REJECT", "ann@example.com": "bob@example.com"} {
		details := tables.Details{Expires: node.Now().Add(3 * time.Second)}
		opstest.Execute(t, node, &tables.WriteEntry{Table: m.Table, Key: []byte(key), Value: []byte(value), Details: details})
	}
	testkit.Eventually(t, "a mirror without the ban", func() error {
		text, err := os.ReadFile(m.Target.Map)
		table, _ := node.FSM().State().Table(m.Table)
		if !table.HasExpired(node.Now()) || strings.Contains(string(text), "REJECT") || !strings.Contains(string(text), "bob@") {
			return fmt.Errorf("the file has %q, %v", text, err)
		}
		return nil
	})
}
