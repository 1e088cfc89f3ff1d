package tables

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestMember_PutAndDelete ensures that --member changes one recipient of one alias, and that a mistyped name changes nothing.
func TestMember_PutAndDelete(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("team@example.com ann@example.com\ninfo@example.com bob@example.com\n", "table", "import", "virtual", "-")
	const team = "ann@example.com, bob@example.com, carol@example.com"
	for _, step := range []struct {
		command string
		code    int
		says    string
		want    string // the value of team@example.com afterwards
	}{
		{command: "put virtual team@example.com --member bob@example.com --dry-run", want: "ann@example.com"},
		{command: "put virtual Team@example.com --member bob@example.com --member carol@example.com", want: team},
		{command: "put virtual team@example.com --member Bob@example.com", want: team},
		{command: "put virtual taem@example.com --member bob@example.com", code: cli.ExitNotFound, says: "to create that alias", want: team},
		{command: "put virtual team@example.com x@example.com --member bob@example.com", code: cli.ExitUsage, says: "place of the value", want: team},
		{command: "put virtual team@example.com --member x@example.com --expires 1h", code: cli.ExitUsage, says: "expires", want: team},
		{command: "put virtual team@example.com --add x@example.com", code: cli.ExitUsage, says: "--member", want: team},
		{command: "delete virtual team@example.com bob@example.com", code: cli.ExitUsage, says: "KEY --member ADDRESS", want: team},
		{command: "delete virtual team@example.com --member bob@example.com --member crol@example.com", code: cli.ExitNotFound,
			says: "crol@example.com is not a member", want: team},
		{command: "delete virtual team@example.com --member BOB@example.com", want: "ann@example.com, carol@example.com"},
		{command: "delete virtual team@example.com --member ann@example.com --member carol@example.com", code: cli.ExitData,
			says: "no recipient would be left", want: "ann@example.com, carol@example.com"},
	} {
		r := n.Run(strings.Fields(step.command)...)
		got := strings.TrimSpace(n.OK("get", "virtual", "team@example.com"))
		if r.Code != step.code || !strings.Contains(r.Err, step.says) || got != step.want {
			t.Errorf("%s: %+v, and the alias is %q", step.command, r, got)
		}
	}
	n.Finds("virtual", "info@example.com", "bob@example.com")
}

// TestMember_OtherSpellings ensures that delete names the members that may be the same person, whether or not it has removed one.
func TestMember_OtherSpellings(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "virtual")
	for _, spelling := range []string{"bob", "bob+news@example.com", "bob@old.example"} {
		n.OK("put", "virtual", "team@example.com", "bobby@example.com, bob@example.com, "+spelling)
		for _, code := range []int{0, cli.ExitNotFound} {
			r := n.Run("delete", "virtual", "team@example.com", "--member", "bob@example.com")
			if r.Code != code || !strings.HasSuffix(r.Err, "postraft delete virtual team@example.com --member "+spelling+" --run-dir "+n.RunDir+"\n") {
				t.Errorf("%s: got %+v, want the exit code %d and advice", spelling, r, code)
			}
		}
		if r := n.Run("delete", "virtual", "team@example.com", "--member", spelling); r.Code != 0 || strings.Contains(r.Err, "--member") {
			t.Errorf("following the advice for %s: %+v", spelling, r)
		}
		n.Finds("virtual", "team@example.com", "bobby@example.com")
	}
}

// TestPut_SaysWhatItReplaced ensures that a person learns which value is lost and how to get it back, and that a script sees nothing.
func TestPut_SaysWhatItReplaced(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "virtual")
	const members = "ann@example.com, bob@example.com"
	for _, what := range []string{"a new entry", "the same value"} {
		if r := n.RunOnTerminal("", "put", "virtual", "team@example.com", members); strings.Contains(r.Out, "removed") {
			t.Errorf("%s: %+v", what, r)
		}
	}
	r := n.RunOnTerminal("", "put", "virtual", "team@example.com", "carol@example.com")
	clitest.Has(t, r.Out, "added carol@example.com; removed "+members, "--member")
	undo := clitest.UndoArguments(r.Out)
	n.OK(strings.Fields(undo)...)
	n.Finds("virtual", "team@example.com", members)

	if out := n.OK("put", "virtual", "team@example.com", "carol@example.com"); out != "" {
		t.Errorf("a script gets %q", out)
	}
}
