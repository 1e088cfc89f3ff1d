package tables

import (
	"fmt"
	"path/filepath"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

// TestNetworks_AfterRestore ensures that a new rule precedes those from a cluster whose log was longer.
func TestNetworks_AfterRestore(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t)
	first.OK("table", "create", "nets", "--type", "cidr")
	for i := range 20 {
		first.OK("put", "nets", fmt.Sprintf("10.%d.0.0/16", i), "OK")
	}
	snapshot := filepath.Join(kit.ShortDir(t), "snapshot")
	first.OK("snapshot", "save", snapshot)

	second := clitest.StartAgent(t)
	second.Restore(snapshot)
	second.OK("put", "nets", "10.19.0.7", "REJECT", "--expires", "1h")
	second.Finds("nets", "10.19.0.7", "REJECT")
}

// TestNetworks_Undo ensures that an undo neither mistakes an earlier change for the newest one, nor loses a covered rule.
func TestNetworks_Undo(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	importText(t, n.CLI, "nets", "10.1.1.1 DUNNO\n10.2.0.0/16 OK\n", "--type", "cidr")
	n.OK("put", "nets", "10.1.1.1", "REJECT", "--expires", "1h")
	n.OK("delete", "nets", "10.1.1.1", "--temporary")
	deletion := fmt.Sprint(n.Object("delete", "nets", "10.1.1.1", "--json")["index"])
	clitest.Has(t, n.OK("history", "nets", "10.1.1.1"), "\n"+deletion+" ")
	n.OK("delete", "nets", "10.2.0.0/16")
	n.OK("undo", "nets", "10.1.1.1")
	n.OK("undo", "nets", "10.2.0.0/16")
	if got := n.OK("list", "nets", "--long"); got != "10.2.0.0/16\tOK\t-\t-\n10.1.1.1\tDUNNO\t-\t-\n" {
		t.Errorf("the long listing is %q", got)
	}
	n.Finds("nets", "10.1.1.1", "DUNNO")

	n.OK("put", "nets", "10.7.7.7", "OK", "--note", "partner")
	importText(t, n.CLI, "nets", "10.1.1.1 DUNNO\n10.3.0.0/16 OK\n", "--force")
	imported := fmt.Sprint(n.Object("table", "info", "nets", "--json")["version"])
	n.OK("put", "nets", "10.7.7.7", "REJECT", "--expires", "1h")
	n.OK("undo", "--index", imported)
	n.Finds("nets", "10.7.7.7", "REJECT")
	n.OK("delete", "nets", "10.7.7.7", "--temporary")
	wantEntry(t, n.CLI, "nets", listedEntry{Key: "10.7.7.7", Value: "OK", Note: "partner"})
}

// TestNetworks_IndentedFirstLine ensures that a line which Postfix skips does not become the continuation of a new rule.
func TestNetworks_IndentedFirstLine(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	importText(t, n.CLI, "nets", "# office\n 10.9.9.9 OK\n10.8.8.8 OK\n", "--type", "cidr", "--lenient")
	n.OK("put", "nets", "10.1.1.1", "REJECT")
	importText(t, n.CLI, "copy", n.OK("table", "export", "nets"), "--type", "cidr")
	n.Finds("copy", "10.1.1.1", "REJECT")
	n.Finds("copy", "10.8.8.8", "OK")
}
