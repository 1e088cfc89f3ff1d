package clustercmd

import (
	"bytes"
	"testing"

	"postraft/cluster"
	"postraft/cmd/internal/cli/app"
)

// TestMembers_Fault ensures that the list of members ends with what is wrong with them.
func TestMembers_Fault(t *testing.T) {
	var out bytes.Buffer
	c := &membersCommand{App: app.New(app.Config{Stdout: &out})}
	c.printMembers([]cluster.Member{
		{Name: "n1", ID: "n1/1", Address: "a:1", Role: "voter", Leader: true, Alive: "alive", Version: "1.2", AppliedIndex: 7},
		{Name: "n2", ID: "n2/1", Address: "b:1", Role: "voter", Alive: "alive", Version: "1.2", Fault: "n2 is not receiving log entries: why"},
	})
	want := `NAME  ROLE   LEADER  ALIVE  APPLIED  ADDRESS  VERSION  ID
n1    voter  leader  alive  7        a:1      1.2      n1/1
n2    voter          alive  0        b:1      1.2      n2/1
WARNING: n2 is not receiving log entries: why
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}
