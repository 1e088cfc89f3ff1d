package describe

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"postraft/ops/api"
)

// brokenAlias returns the problem of an alias on both relays of a site, as an agent reports it.
func brokenAlias(key string, missing ...string) api.Problem {
	problem := api.Problem{
		Kind:         api.UnknownRecipient,
		Table:        "virtual",
		Key:          key,
		Message:      key + " leads to " + strings.Join(missing, " and ") + " (on mx1, mx2)",
		ShortMessage: key + " leads to " + strings.Join(missing, " and "),
		Hint:         "correct it",
		OnAllRelays:  true,
		Scope:        &api.Scope{Nodes: []string{"mx1", "mx2"}},
	}
	for _, address := range missing {
		problem.CausedBy = append(problem.CausedBy, api.Cause{Text: address + " does not exist", Hint: "add " + address})
	}
	return problem
}

// TestFormatProblems ensures that each cause is shown once, with all of its entries, and with the relays only if they are not all.
func TestFormatProblems(t *testing.T) {
	inFile := brokenAlias("local", "ann")
	inFile.File = "/etc/postfix/local"
	inFile.Line = 7
	inFile.OnAllRelays = false
	inFile.Nodes = []string{"mx2"}

	ofOldAgent := brokenAlias("info", "ann")
	ofOldAgent.OnAllRelays = false
	ofOldAgent.CausedBy = nil

	summary := brokenAlias("a", "ann")
	summary.Count = 9
	summary.Examples = []string{"a", "b"}

	otherKind := brokenAlias("team", "ann")
	otherKind.Kind = api.MailLost

	for _, test := range []struct {
		problems api.Problems
		want     string
	}{
		{
			problems: api.Problems{brokenAlias("info", "ann", "bob"), otherKind},
			want: `Warning: virtual: info leads to ann and bob. [unknown-recipient]
  Correct it.

Warning: virtual: team leads to ann. [mail-lost]
  Correct it.`,
		},
		{
			problems: api.Problems{brokenAlias("info", "ann"), brokenAlias("team", "bob", "ann"), inFile},
			want: `Warning: ann does not exist. [unknown-recipient]
  Affected entries in virtual: info, team
  Affected entries in /etc/postfix/local on mx2: local (line 7)
  Add ann.

Warning: bob does not exist. [unknown-recipient]
  Affected entries in virtual: team
  Add bob.`,
		},
		{
			problems: api.Problems{brokenAlias("info", "ann"), brokenAlias("team", "ann")},
			want: `Warning: ann does not exist. [unknown-recipient]
  Affected entries in virtual: info, team
  Add ann.`,
		},
		{
			problems: api.Problems{summary},
			want: `Warning: ann does not exist. [unknown-recipient]
  Affected entries in virtual: a, b and 7 more
  Add ann.`,
		},
		{
			problems: api.Problems{ofOldAgent},
			want: `Warning: virtual: info leads to ann (on mx1, mx2). [unknown-recipient]
  Correct it.`,
		},
	} {
		if got := FormatProblems(io.Discard, "Warning", GroupProblems(test.problems)); got != test.want {
			t.Errorf("got:\n%s\nwant:\n%s", got, test.want)
		}
	}
}

// TestFormatProblems_ManyEntries ensures that a long list is cut, and that a key cannot control the terminal.
func TestFormatProblems_ManyEntries(t *testing.T) {
	var problems api.Problems
	for i := range maxAffected + 3 {
		problems = append(problems, brokenAlias(fmt.Sprintf("list%d\x1b[2J", i), "ann"))
	}
	got := FormatProblems(io.Discard, "Problem", GroupProblems(problems))
	if strings.Count(got, "[2J") != maxAffected || !strings.Contains(got, "and 3 more") || strings.Contains(got, "\x1b") {
		t.Errorf("got %q", got)
	}
}

// TestGroupRoutes_Blocked ensures that an unchanged route is shown only if its mail is blocked.
func TestGroupRoutes_Blocked(t *testing.T) {
	groups := groupRoutes([]api.PreviewRoute{
		{Address: "ann", Before: "Accepted", After: "Accepted"},
		{Address: "dave", Before: "Rejected", After: "Rejected", Blocked: true},
	})
	if len(groups) != 1 || groups[0][0].Address != "dave" {
		t.Errorf("got %+v", groups)
	}
}
