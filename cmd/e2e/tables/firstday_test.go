package tables

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// TestFirstDay_Mistakes ensures that what new users type either works, or gets an answer that names the remedy.
func TestFirstDay_Mistakes(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "virtual")

	t.Run("--version", func(t *testing.T) {
		c := n.CLI.In(t)
		if got, want := c.OK("--version"), c.OK("version"); got != want {
			t.Errorf("--version prints %q, and the command prints %q", got, want)
		}
	})
	t.Run("a mistyped command", func(t *testing.T) {
		c := n.CLI.In(t)
		c.Fails(64, []string{"status"}, "stauts")
		c.Fails(64, []string{"import"}, "table", "improt")
	})
	t.Run("a table as main.cf names it", func(t *testing.T) {
		c := n.CLI.In(t)
		c.OK("put", "proxy:raft:virtual", "info@example.com", "ann@example.com")
		if got := c.OK("get", "raft:virtual", "info@example.com"); strings.TrimSpace(got) != "ann@example.com" {
			t.Errorf("get prints %q", got)
		}
	})
	t.Run("a token for a missing table", func(t *testing.T) {
		c := n.CLI.In(t)
		r := c.Run("token", "create", "desk", "--table", "virtual", "--table", "virtaul")
		isSecretAlone := strings.HasPrefix(r.Out, "desk.") && len(strings.Fields(r.Out)) == 1
		if r.Code != 0 || !isSecretAlone || strings.Count(r.Err, "\n") != 1 || !strings.Contains(r.Err, "virtaul") {
			t.Errorf("token create: %+v", r)
		}
		r = c.Run("token", "set", "desk", "--table", "sneders")
		if r.Code != 0 || !strings.Contains(r.Err, "sneders") {
			t.Errorf("token set with a missing table: %+v", r)
		}
		r = c.Run("token", "set", "desk", "--table", "proxy:raft:virtual")
		if r.Code != 0 || r.Err != "" {
			t.Errorf("token set with an existing table: %+v", r)
		}
	})
}
